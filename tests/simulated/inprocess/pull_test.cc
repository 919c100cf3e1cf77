// Tests redirected pulls: which node serves a blob, what a ticket grants, and when no redirect happens.
#include <map>

#include "cluster/status/condition.h"
#include "host/node/testing/test_cluster.h"
#include "registry/ticket.h"

namespace hansa::registry::testing::pull_test {
namespace {

using namespace std::chrono_literals;

const std::string layer(3'000'000, 'l');

BlobPull redirectable() {
  BlobPull pull;
  pull.may_redirect = true;
  return pull;
}

class ClusterPull : public ::testing::Test {
 protected:
  ClusterPull() {
    EXPECT_TRUE(fixture["n1"].push_blob("team/app", layer));
    EXPECT_TRUE(fixture["n1"].push_blob("team/app", "small"));
    for (const std::string id : {"n1", "n2", "n3"}) {
      EXPECT_EQ(fixture[id].pull_blob("team/app", digest(layer)), layer);
      fixture.publish_watermark(id);
    }
    fixture["n1"].start_probes();
    propagate();
  }
  // Runs until the views, heartbeats and probes have propagated.
  void propagate() { fixture.shared.world.run_for(cluster::probe_interval + cluster::heartbeat_interval * 3); }
  // Pulls `times` times through n1 and counts the redirects by URL. The empty URL stands for n1 itself.
  std::map<std::string, int> pulls(int times, BlobPull pull = redirectable()) {
    std::map<std::string, int> out;
    for (int i = 0; i < times; ++i) {
      const auto got = fixture["n1"].get_blob("team/app", digest(layer), pull);
      EXPECT_TRUE(got);
      if (got) ++out[got->elsewhere ? got->elsewhere->url : ""];
    }
    return out;
  }

  TestCluster fixture{3};
};

TEST_F(ClusterPull, PullsAreSpreadEvenly) {
  const auto from = pulls(30);
  ASSERT_EQ(from.size(), 3U);
  for (const auto& [url, count] : from) EXPECT_NEAR(count, 10, 2) << url;
}

TEST_F(ClusterPull, SmallOrNonRedirectablePullsAreServedLocally) {
  EXPECT_EQ(pulls(6, {}), (std::map<std::string, int>{{"", 6}}));
  for (int i = 0; i < 6; ++i) {
    EXPECT_FALSE(fixture["n1"].get_blob("team/app", digest("small"), redirectable())->elsewhere);
  }
  BlobPull part = redirectable();
  part.length = 1000;
  EXPECT_EQ(pulls(6, part), (std::map<std::string, int>{{"", 6}}));
}

TEST_F(ClusterPull, TicketGrantsAccessToItsBlobOnly) {
  std::optional<BlobRedirect> sent;
  for (int i = 0; i < 10 && !sent; ++i)
    sent = fixture["n1"].get_blob("team/app", digest(layer), redirectable())->elsewhere;
  ASSERT_TRUE(sent);
  Member& other = fixture[sent->url.substr(7, 2)];
  BlobPull pull = redirectable();
  pull.ticket = sent->ticket;
  const auth::Access anonymous({}, std::make_shared<node::testing::Rights>());
  const auto open = [&](std::string_view repository, const oci::Digest& wanted) {
    return other.run(other.registry->get_blob(anonymous, name(repository), wanted, pull));
  };
  const auto got = open("team/app", digest(layer));
  ASSERT_TRUE(got) << describe(got.error());
  EXPECT_FALSE(got->elsewhere) << "a client must not be redirected twice";
  EXPECT_EQ(got->head.size, layer.size());
  EXPECT_TRUE(fails_with(open("team/app", digest("small")), ErrorCode::denied, Subject::blob));
  EXPECT_TRUE(fails_with(open("team/other", digest(layer)), ErrorCode::denied, Subject::blob));
  // A ticket replaces the credentials, but not the check that the blob exists.
  ASSERT_TRUE(
      fixture["n2"].run(fixture["n2"].registry->delete_blob(fixture["n2"].alice(), name("team/app"), digest(layer))));
  EXPECT_TRUE(fails_with(open("team/app", digest(layer)), ErrorCode::not_found, Subject::blob));
}

TEST_F(ClusterPull, NoRedirectToUnresponsiveNode) {
  fixture.network.isolate(io::NodeId("n3"));
  fixture.shared.world.run_for(cluster::heartbeat_ttl + cluster::heartbeat_interval);
  const auto from = pulls(30);
  EXPECT_FALSE(from.contains("http://n3.example:5000"));
  EXPECT_EQ(from.size(), 2U);
  fixture.network.heal();
  propagate();
  EXPECT_TRUE(pulls(30).contains("http://n3.example:5000"));
}

TEST_F(ClusterPull, NoRedirectToNodeThatIsShuttingDown) {
  EXPECT_TRUE(pulls(30).contains("http://n3.example:5000"));
  fixture["n3"].heartbeats->begin_shutdown();
  propagate();
  EXPECT_FALSE(pulls(30).contains("http://n3.example:5000"));
}

TEST_F(ClusterPull, NoRedirectToNodeThatJustStopped) {
  EXPECT_TRUE(pulls(30).contains("http://n3.example:5000"));
  fixture.stop("n3", false);  // Its liveness lease remains.
  EXPECT_FALSE(pulls(30).contains("http://n3.example:5000"));
}

TEST_F(ClusterPull, NodeThatJustFrozeGetsNoRedirectAndDelaysOnePullBriefly) {
  fixture.network.isolate(io::NodeId("n3"));
  int delayed = 0;
  for (int i = 0; i < 30; ++i) {
    const auto began = fixture["n1"].clock.monotonic();
    EXPECT_FALSE(pulls(1).contains("http://n3.example:5000"));
    const auto took = fixture["n1"].clock.monotonic() - began;
    EXPECT_LT(took, 2 * cluster::max_probe_wait);
    if (took >= cluster::max_probe_wait) ++delayed;
  }
  EXPECT_LE(delayed, 1);
  fixture.shared.world.run_for(cluster::probe_interval * 20);
  EXPECT_TRUE(fixture["n1"].client_urls->problems().empty()) << "the URL of a member that is down is not at fault";
}

io::Task<void> count_confirmation(cluster::ClientUrlMonitor* urls, int* confirmed) {
  const auto state = co_await urls->confirm(io::NodeId("n2"), "http://n2.example:5000");
  if (state == cluster::UrlState::answering) ++*confirmed;
}

TEST_F(ClusterPull, ConcurrentRequestsShareAProbe) {
  Member& entry = fixture["n1"];
  int confirmed = 0;
  entry.prober->pooled_probes = 0;
  entry.executor.post([&] {
    for (int i = 0; i < 50; ++i) entry.scope->spawn("confirm", count_confirmation(entry.client_urls.get(), &confirmed));
  });
  fixture.shared.world.run_for(cluster::max_probe_wait);
  EXPECT_EQ(confirmed, 50);
  EXPECT_GE(entry.prober->pooled_probes, 1U);
  EXPECT_LE(entry.prober->pooled_probes, 2U + 3U) << "each member may also get its periodic probe";
}

TEST_F(ClusterPull, ProbesOpenAConnectionOnlyToCheckTheNameAndTheCertificate) {
  std::uint64_t& opened = fixture["n1"].prober->fresh_probes;
  opened = 0;
  fixture.shared.world.run_for(cluster::fresh_probe_interval + 2 * cluster::max_fresh_probe_age);
  EXPECT_EQ(opened, 3U);
  pulls(30);
  EXPECT_EQ(opened, 5U) << "no redirect relies on an old check";
}

TEST_F(ClusterPull, UrlThatAnswersAsAnotherMemberIsReportedUntilItIsCorrected) {
  Member& entry = fixture["n1"];
  entry.prober->misdirected["n3"] = "n2";
  EXPECT_FALSE(pulls(30).contains("http://n3.example:5000"));
  fixture.shared.world.run_for(cluster::probe_interval * (cluster::probe_failures_to_report + 1));
  const auto problems = entry.client_urls->problems();
  ASSERT_EQ(problems.size(), 1U);
  EXPECT_TRUE(problems[0].description.contains("http://n3.example:5000 (member n2 answers there instead)"));
  entry.prober->misdirected.clear();
  fixture.shared.world.run_for(cluster::reported_probe_interval + cluster::probe_interval);
  EXPECT_TRUE(entry.client_urls->problems().empty());
  EXPECT_TRUE(pulls(30).contains("http://n3.example:5000"));
}

// A repeated request suggests that the redirect failed, even if heartbeats have not yet detected a failure.
TEST_F(ClusterPull, RetryIsNotRedirectedToSameNode) {
  const std::string third = "http://n3.example:5000";
  BlobPull pull = redirectable();
  int sent = 0;
  for (int i = 0; i < 30; ++i) {
    pull.client = "10.0.0." + std::to_string(i);
    if (!pulls(1, pull).contains(third)) continue;
    ++sent;
    EXPECT_FALSE(pulls(1, pull).contains(third)) << pull.client;
  }
  EXPECT_GT(sent, 5);
  // Many clients behind one address are still spread evenly, even over only two nodes.
  pull.client = "10.0.1.1";
  const auto from = pulls(30, pull);
  ASSERT_EQ(from.size(), 3U);
  for (const auto& [url, count] : from) EXPECT_NEAR(count, 10, 3) << url;
  fixture.publish_watermark("n2", {digest(layer)});
  propagate();
  const auto of_two = pulls(30, pull);
  ASSERT_EQ(of_two.size(), 2U);
  for (const auto& [url, count] : of_two) EXPECT_NEAR(count, 15, 3) << url;
}

TEST_F(ClusterPull, NoRedirectToNodeWithWatermarkException) {
  fixture.publish_watermark("n2", {digest(layer)});
  propagate();
  const auto from = pulls(30);
  EXPECT_FALSE(from.contains("http://n2.example:5000"));
  EXPECT_TRUE(from.contains("http://n3.example:5000"));
}

TEST_F(ClusterPull, NodeWithoutReplicaRedirectsAllPulls) {
  fixture.publish_watermark("n1", {digest(layer)});
  propagate();
  EXPECT_FALSE(pulls(30).contains(""));
}

TEST_F(ClusterPull, BlobNewerThanAllWatermarksIsServedLocallyUntilItIsHot) {
  const std::string fresh(2'000'000, 'f');
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", fresh));
  const auto redirects_in = [&](int times) {
    int count = 0;
    while (times-- > 0) count += fixture["n1"].get_blob("team/app", digest(fresh), redirectable())->elsewhere ? 1 : 0;
    return count;
  };
  EXPECT_EQ(redirects_in(3), 0);
  EXPECT_NEAR(redirects_in(30), 20, 3);
}

TEST_F(ClusterPull, RangesOfOneBlobAreSpreadOverNodes) {
  std::map<std::string, int> out;
  for (std::uint64_t at = 0; at < 3; ++at) {
    BlobPull part = redirectable();
    part.offset = at * 1'000'000;
    const auto got = fixture["n1"].get_blob("team/app", digest(layer), part);
    ++out[got->elsewhere ? got->elsewhere->url : ""];
  }
  EXPECT_GE(out.size(), 2U);
}

TEST_F(ClusterPull, TlsClientIsNotRedirectedToPlainHttp) {
  BlobPull secure = redirectable();
  secure.secure = true;
  EXPECT_EQ(pulls(6, secure), (std::map<std::string, int>{{"", 6}}));
}

TEST_F(ClusterPull, LoadLastsAsLongAsItsDownloadsDo) {
  fixture["n2"].set_backlog(100 * layer.size(), false);
  fixture.shared.world.run_for(1min);
  EXPECT_FALSE(pulls(30).contains("http://n2.example:5000"));
  fixture["n2"].set_backlog(0, false);
  propagate();
  EXPECT_NEAR(pulls(30)["http://n2.example:5000"], 10, 2);
}

// The link of n1 is full, and n1 has much more to send than the others.
class BusyClusterPull : public ClusterPull {
 protected:
  BusyClusterPull() {
    fixture["n1"].set_backlog(1000 * layer.size(), true);
    propagate();
  }
  // Makes a round trip take longer than a probe and a heartbeat may take on an idle link.
  void delay_messages() { fixture.network.set({.min_delay = 200ms, .max_delay = 500ms}); }
  // Pulls ten times a second for `time`, and returns how long after the start the last redirect to `url` was made.
  io::Duration last_redirect_to(const std::string& url, io::Duration time) {
    const auto began = fixture.shared.world.now();
    io::Duration last{};
    while (fixture.shared.world.now() - began < time) {
      if (pulls(1).contains(url)) last = fixture.shared.world.now() - began;
      fixture.shared.world.run_for(100ms);
    }
    return last;
  }
  const std::string third = "http://n3.example:5000";
};

TEST_F(BusyClusterPull, SmallBlobsAreRedirectedToo) {
  BlobPull part = redirectable();
  part.length = cluster::min_redirect_size_when_full;
  EXPECT_FALSE(pulls(10, part).contains(""));
  --part.length;
  EXPECT_EQ(pulls(10, part)[""], 10);
}

TEST_F(BusyClusterPull, SmallBlobsAreRedirectedUntilNoLinkIsFull) {
  BlobPull part = redirectable();
  part.length = cluster::min_redirect_size_when_full;
  fixture["n1"].set_backlog(1000 * layer.size(), false);
  fixture["n2"].set_backlog(2000 * layer.size(), true);
  fixture.shared.world.run_for(1s);
  EXPECT_EQ(pulls(10, part)[third], 10);

  fixture["n2"].set_backlog(0, false);
  fixture.shared.world.run_for(1s);
  EXPECT_EQ(pulls(10, part)[""], 10);
}

TEST_F(BusyClusterPull, TheFullLinkOfAMemberThatFrozeStopsCounting) {
  fixture["n1"].set_backlog(0, false);
  fixture["n2"].set_backlog(layer.size(), true);
  fixture.shared.world.run_for(1s);
  ASSERT_TRUE(fixture["n1"].heartbeats->is_any_link_full());

  fixture["n2"].executor.pause(20s);
  fixture.shared.world.run_for(10s);
  EXPECT_FALSE(fixture["n1"].heartbeats->is_any_link_full());
}

TEST_F(BusyClusterPull, LateProbesNeitherEndRedirectsNorBlameTheUrl) {
  delay_messages();
  EXPECT_EQ(last_redirect_to("", 1min), 0s) << "n1 served a blob itself";
  EXPECT_TRUE(fixture["n1"].client_urls->problems().empty());
}

TEST_F(BusyClusterPull, FrozenMemberGetsNoRedirectWhileAnotherAnswers) {
  fixture["n3"].executor.pause(20s);
  EXPECT_EQ(pulls(30), (std::map<std::string, int>{{"http://n2.example:5000", 30}}));
}

TEST_F(BusyClusterPull, RedirectsToAFrozenMemberEndWithinThreeSecondsThoughAllProbesAreLate) {
  delay_messages();
  ASSERT_GT(last_redirect_to(third, 5s), 0s);
  fixture["n3"].executor.pause(30s);
  EXPECT_LE(last_redirect_to(third, 25s), 3s);
}

TEST_F(BusyClusterPull, RedirectsToAKilledMemberEndWithinThreeSecondsThoughAllProbesAreLate) {
  delay_messages();
  ASSERT_GT(last_redirect_to(third, 5s), 0s);
  fixture.stop("n3", false);
  EXPECT_LE(last_redirect_to(third, 25s), 3s);
}

TEST_F(BusyClusterPull, WrongIdAndShutdownStillEndRedirects) {
  fixture["n1"].prober->misdirected["n3"] = "n2";
  EXPECT_FALSE(pulls(30).contains(third));
  fixture["n2"].heartbeats->begin_shutdown();
  propagate();
  EXPECT_EQ(pulls(30)[""], 30);
}

class LostLease : public ClusterPull {
 protected:
  void SetUp() override {
    fixture["n1"].members->set_heartbeats(*fixture["n1"].heartbeats);
    ASSERT_TRUE(is_alive());
    report({.ready = true});
    fixture["n3"].alive.reset();
    fixture.shared.world.run_until(
        [&] { return fixture.shared.now().mod_of(catalog::keys::alive("n3")).value() == 0; });
    propagate();
  }
  void report(cluster::Condition condition) {
    fixture["n3"].heartbeats->set_condition(std::make_shared<const cluster::Condition>(std::move(condition)));
  }
  bool is_alive() { return fixture["n1"].members->members().find(io::NodeId("n3"))->alive; }
};

TEST_F(LostLease, MemberThatRespondsIsAliveUntilItLosesTheMetadata) {
  fixture.shared.world.run_for(1min);
  EXPECT_TRUE(is_alive());
  report({.ready = true, .abilities = {{cluster::Ability::read_metadata, {.error = "etcd does not respond"}}}});
  propagate();
  EXPECT_FALSE(is_alive());
}

TEST_F(LostLease, MemberThatIsStoppingIsNotAlive) {
  fixture["n3"].heartbeats->begin_shutdown();
  propagate();
  EXPECT_FALSE(is_alive());
}

TEST_F(LostLease, KilledMemberIsNotAlive) {
  fixture.stop("n3", false);
  propagate();
  EXPECT_FALSE(is_alive());
}

}  // namespace
}  // namespace hansa::registry::testing::pull_test
