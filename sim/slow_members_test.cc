// Tests that complete members notice a slow disk or link, work around it, and take the member back. Time is simulated.
#include <gtest/gtest.h>

#include "catalog/jobs/task_leader.h"
#include "registry/record_reader.h"
#include "sim/sim_cluster.h"
#include "sim/workloads/fault_loop.h"
#include "sim/workloads/image.h"

namespace hansa::sim::slow_members_test {
namespace {

using namespace std::chrono_literals;

class SlowMembers : public ::testing::Test {
 protected:
  void start() {
    cluster.measure_speed();
    cluster.start_all();
    ASSERT_TRUE(cluster.wait_until_joined(1min));
    world.run_for(10s);
  }
  // Counts the members that know the last one to be slow in the resource.
  std::size_t witnesses(io::Resource resource) {
    std::size_t count = 0;
    for (std::size_t i = 0; i < cluster.size(); ++i) count += records(i).of(cluster.id(2)).slow.count(resource);
    return count;
  }
  io::PeerRecords& records(std::size_t i) { return cluster.node(i)->catalog().peer_records(); }
  bool is_any_slow() { return records(0).is_self_slow() || records(1).is_self_slow() || records(2).is_self_slow(); }
  // Pushes new blobs through the first member, and returns the longest time that one took.
  io::Duration longest_push(std::size_t size) {
    io::Duration longest{};
    for (int i = 0; i < 8; ++i) {
      world.run_for(300ms);
      content = std::to_string(world.events()) + std::string(size, 'x');
      io::MemorySource source(as_bytes(content));
      const io::Duration began = world.now();
      const auto push = [&](registry::Registry& to) { return to.push_blob(client(), app, sha256(content), source); };
      EXPECT_TRUE(run(world, clients, cluster.call<Result<void>>(0, push)).value());
      EXPECT_GE(cluster.replica_count(sha256(content)), 2U);
      longest = std::max(longest, world.now() - began);
    }
    return longest;
  }
  // Lets each commit take 18 s. The steps give the deadlines time to stretch, so that no outage begins.
  void slow_down_commits() {
    for (const io::Duration commit_time : {4s, 10s, 18s}) {
      cluster.etcd().commit_time = commit_time;
      world.run_for(1min);
    }
  }
  void expect_avoided(io::Resource resource) {
    world.run_for(12s);
    EXPECT_EQ(witnesses(resource), 3U);
    EXPECT_FALSE(records(0).is_self_slow() || records(1).is_self_slow());
    EXPECT_EQ(cluster.node(0)->health().health, cluster::Health::degraded);
    EXPECT_LT(longest_push(30 * KiB), 100ms);
    EXPECT_LT(longest_push(300 * KiB), 100ms);
  }
  void expect_taken_back() {
    world.run_for(25s);
    EXPECT_EQ(cluster.node(0)->health().health, cluster::Health::healthy);
  }

  World world{{.seed = 3, .order = Order::between_executors}};
  SimExecutor clients{world, "clients"};
  io::Traffic first_traffic;
  SimCluster cluster{world, {}};
  const oci::RepositoryName app = *oci::RepositoryName::parse("team/app");
  std::string content;
};

TEST_F(SlowMembers, SlowSyncsAreAvoidedUntilTheyRecover) {
  start();
  cluster.disk(2).set_sync_delay(100ms);
  expect_avoided(io::Resource::disk_sync);
  EXPECT_EQ(witnesses(io::Resource::disk_read), 0U);
  cluster.disk(2).set_sync_delay({});
  expect_taken_back();
}

TEST_F(SlowMembers, SlowMemberHandsItsTaskOver) {
  start();
  jobs::TaskLeader slow(cluster.node(2)->catalog(), "job");
  jobs::TaskLeader good(cluster.node(0)->catalog(), "job");
  EXPECT_TRUE(run(world, cluster.executor(2), slow.hold_unless_slow()).value());
  cluster.disk(2).set_sync_delay(100ms);
  world.run_for(12s);
  EXPECT_FALSE(run(world, cluster.executor(2), slow.hold_unless_slow()).value());
  world.run_for(1s);
  EXPECT_TRUE(run(world, cluster.executor(0), good.hold_unless_slow()).value());
}

TEST_F(SlowMembers, SlowReadsAreNoticed) {
  start();
  cluster.disk(2).set_delay(100ms, 100ms);
  expect_avoided(io::Resource::disk_read);
}

TEST_F(SlowMembers, FrozenDiskIsAvoided) {
  start();
  cluster.disk(2).set_sync_delay(30s);
  expect_avoided(io::Resource::disk_sync);
  cluster.disk(2).set_sync_delay({});
}

TEST_F(SlowMembers, ThinLinkIsAvoidedUntilItRecovers) {
  start();
  cluster.network().set_rate(cluster.id(2), 125'000);
  expect_avoided(io::Resource::link);
  cluster.network().set_rate(cluster.id(2), 0);
  expect_taken_back();
}

TEST_F(SlowMembers, ThinLinkIsNamedOnlyWhenNoOtherLinkIsFullAndThenStaysNamed) {
  cluster.customise([this](std::size_t i, node::Ports& ports, node::Options&) {
    if (i == 0) ports.traffic = &first_traffic;
  });
  start();
  const io::Backlog full{.held_by_network = io::min_responses_on_full_link};
  first_traffic.report_backlog(this, full);
  world.run_for(1s);
  cluster.network().set_rate(cluster.id(2), 125'000);
  EXPECT_FALSE(world.run_until([this] { return is_any_slow(); }, 1min));

  first_traffic.report_backlog(this, {});
  expect_avoided(io::Resource::link);
  first_traffic.report_backlog(this, full);
  EXPECT_FALSE(world.run_until([this] { return !is_any_slow(); }, 1min));
}

TEST_F(SlowMembers, SecondPeerIsAskedBeforeTheMemberIsNoticed) {
  start();
  cluster.disk(2).set_sync_delay(2s);
  const io::Duration longest = longest_push(100);
  EXPECT_GT(longest, 400ms);
  EXPECT_LT(longest, 500ms);
}

TEST_F(SlowMembers, EveryMemberShowsAPenaltyUntilItEndsAndStaysHealthy) {
  start();
  const auto status = [this] { return run(world, cluster.executor(1), cluster.node(1)->cluster_status()).value(); };
  cluster.disk(2).set_sync_delay(1s);
  ASSERT_GT(longest_push(100), 400ms);
  cluster.disk(2).set_sync_delay({});
  const answers::ClusterStatus shown = status();
  EXPECT_EQ(shown.health, "healthy");
  const auto name_of = [&](std::size_t i) {
    return std::ranges::find(shown.members, cluster.id(i).value(), &answers::Member::id)->name;
  };
  ASSERT_EQ(shown.avoided_peers.size(), 1U);
  EXPECT_EQ(shown.avoided_peers[0].peer, name_of(2));
  EXPECT_EQ(shown.avoided_peers[0].cause, "late_replica");
  EXPECT_EQ(shown.avoided_peers[0].by, std::vector{name_of(0)});
  world.run_for(4s);
  EXPECT_TRUE(status().avoided_peers.empty());
}

// containerd waits 30 s for a header, but the deadline of a barrier stretches up to two minutes.
TEST_F(SlowMembers, PullDoesNotOutwaitItsClientWhileBarriersAreVeryLate) {
  cluster.etcd().version = "3.4.23";  // Its barriers pass through the Raft log, and take as long as a commit.
  start();
  longest_push(100);
  const std::string index = R"({"schemaVersion":2,"manifests":[]})";
  const auto push = [&](registry::Registry& to) {
    return to.put_manifest(client(), app,
                           {.reference = *oci::parse_reference("v1"),
                            .tags = {},
                            .media_type = std::string(oci::media_type::image_index),
                            .body = index,
                            .if_match = {}});
  };
  ASSERT_TRUE(run(world, clients, cluster.call<Result<registry::ManifestPushed>>(0, push)).value());
  slow_down_commits();
  // The reads of one request share its deadline.
  auth::Access request = client();
  const auto begin_request = [&] { request.options.deadline = cluster.clock(0).monotonic() + auth::max_read_wait; };
  const auto get_blob = [&](const std::string& blob) {
    const auto get = [&](registry::Registry& from) -> io::Task<Result<registry::BlobHead>> {
      HANSA_CO_TRY(const auto opened, co_await from.get_blob(request, app, sha256(blob)));
      co_return opened.head;
    };
    return run(world, clients, cluster.call<Result<registry::BlobHead>>(0, get)).value();
  };
  const auto get_manifest = [&](const std::string& reference) {
    const auto get = [&](registry::Registry& from) {
      return from.get_manifest(request, app, *oci::parse_reference(reference));
    };
    return run(world, clients, cluster.call<Result<registry::ManifestContent>>(0, get)).value();
  };

  const io::Duration began = world.now();
  begin_request();
  EXPECT_TRUE(get_blob(content).value().stale);
  EXPECT_TRUE(get_blob(content).value().stale);
  EXPECT_LT(world.now() - began, 7s) << "the waits of one request do not add up";
  begin_request();
  EXPECT_TRUE(get_manifest(sha256(index).text()).value().head.stale);
  EXPECT_FALSE(get_manifest("v1").value().head.stale);
  const auto list = [&](registry::Registry& from) { return from.list_tags(client(), app, {}); };
  EXPECT_FALSE(run(world, clients, cluster.call<Result<registry::NameList>>(0, list)).value().value().stale);
  // A stale view cannot show that content is absent, so these requests wait for the barrier.
  EXPECT_EQ(get_blob("absent").error().code, ErrorCode::not_found);
  EXPECT_EQ(get_manifest(sha256("absent").text()).error().code, ErrorCode::not_found);

  cluster.etcd().commit_time = {};
  world.run_for(1min);
  EXPECT_FALSE(get_blob(content).value().stale) << "a sound store answers even after the deadline";
}

TEST_F(SlowMembers, CredentialIsNeverReadFromTheStaleViewBecauseBarriersAreLate) {
  cluster.etcd().version = "3.4.23";
  start();
  slow_down_commits();
  registry::RecordReader reader(cluster.node(0)->catalog(), registry::ClusterPorts{.max_staleness = 1h});
  const std::string key = "any credential";

  const io::Duration began = world.now();
  const registry::ReadPoint point = run(world, cluster.executor(0), reader.begin(key, "")).value();
  EXPECT_TRUE(point.passed());
  EXPECT_GE(world.now() - began, 18s);
}

TEST_F(SlowMembers, NoMemberIsSlowIfAllAreOrAfterAPause) {
  start();
  cluster.executor(2).pause(20s);
  EXPECT_FALSE(world.run_until([this] { return is_any_slow(); }, 30s));
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    cluster.disk(i).set_sync_delay(2s);
    cluster.network().set_rate(cluster.id(i), 500'000);
  }
  EXPECT_FALSE(world.run_until([this] { return is_any_slow(); }, 30s));
}

TEST_F(SlowMembers, OnlyMemberOfTheOtherZoneStillGetsEveryBlob) {
  cluster.customise([](std::size_t i, node::Ports&, node::Options& options) {
    options.cluster->zone = i == 2 ? "b" : "a";
    options.cluster->replicas = 2;
  });
  start();
  cluster.disk(2).set_sync_delay(300ms);
  world.run_for(12s);
  EXPECT_EQ(witnesses(io::Resource::disk_sync), 3U);
  EXPECT_GE(longest_push(100), 300ms);
  EXPECT_TRUE(cluster.has_file(2, sha256(content)));
}

}  // namespace
}  // namespace hansa::sim::slow_members_test
