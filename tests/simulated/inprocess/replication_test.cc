// Tests replication before a commit, fetches of missing blobs, and node failures on a simulated cluster.
#include "host/node/testing/test_cluster.h"

namespace hansa::registry::testing::replication_test {
namespace {

const std::string big(3'000'000, 'b');
const oci::Digest big_digest = digest(big);

// ---- Replication before a commit (P1) ----

TEST(ClusterReplication, AcknowledgedBlobAndManifestHaveTwoReplicas) {
  TestCluster fixture(3);
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", big));
  EXPECT_EQ(fixture.replica_count(big_digest), 2U);
  ASSERT_TRUE(fixture["n2"].push_blob("team/app", "{}"));
  const std::string body = image("{}", {big});
  ASSERT_TRUE(fixture["n3"].push_manifest("team/app", "v1", body));
  EXPECT_EQ(fixture.replica_count(digest(body)), 2U);
  EXPECT_EQ(fixture.shared.now().link(name("team/app"), big_digest).value()->record.on.size(), 2U);
}

TEST(ClusterReplication, ExistingReplicaIsNotSentAgain) {
  TestCluster fixture(2);
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", big));
  ASSERT_TRUE(fixture["n1"].push_blob("team/other", big));
  EXPECT_EQ(fixture["n2"].asked["blob.put"], 1);
  EXPECT_EQ(fixture["n2"].asked["blob.receipt"], 2);
}

// A node outside the layout accepts pushes, but its own disk does not count as a replica (H4).
TEST(ClusterReplication, ReplicaOutsideLayoutDoesNotCount) {
  TestCluster fixture(3);
  fixture.set_layout({"n1", "n2"}, 2);
  ASSERT_TRUE(fixture["n3"].push_blob("team/app", big));
  EXPECT_TRUE(fixture["n1"].has_file(big_digest) && fixture["n2"].has_file(big_digest));
}

// A draining node stays in the layout and accepts pushes until the others have caught up.
TEST(ClusterReplication, ReplicaOnDrainingNodeDoesNotCount) {
  TestCluster fixture(3);
  fixture.shared.must([](const catalog::Planning& p) { return plan_drain(p, "n1"); });
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", big));
  EXPECT_TRUE(fixture["n2"].has_file(big_digest) && fixture["n3"].has_file(big_digest));
}

TEST(ClusterReplication, SingleNodeContactsNoPeer) {
  TestCluster fixture(1);
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", big));
  EXPECT_EQ(fixture.asked("blob.receipt"), 0);
}

TEST(ClusterReplication, PushWithoutSecondNodeIsUnavailable) {
  TestCluster fixture(2);
  fixture.stop("n2");
  EXPECT_TRUE(fails_with(fixture["n1"].push_blob("team/app", big), ErrorCode::unavailable, Subject::blob));
  EXPECT_FALSE(fixture.shared.now().blob(name("team/app"), big_digest).value());
  fixture["n2"].start();
  EXPECT_TRUE(fixture["n1"].push_blob("team/app", big));
}

TEST(ClusterReplication, StoppedOrPausedPeerIsReplaced) {
  for (const std::string lost : {"n2", "n3"}) {
    TestCluster fixture(3);
    fixture.stop(lost, false);  // The other nodes have not noticed yet.
    for (int i = 0; i < 4; ++i) EXPECT_TRUE(fixture["n1"].push_blob("team/app", big + std::to_string(i))) << lost;
  }
  for (const std::string lost : {"n2", "n3"}) {
    TestCluster fixture(3);
    fixture[lost].executor.pause(std::chrono::hours(1));
    const auto began = fixture.shared.world.now();
    for (int i = 0; i < 4; ++i) EXPECT_TRUE(fixture["n1"].push_blob("team/app", big + std::to_string(i))) << lost;
    EXPECT_LT(fixture.shared.world.now() - began, std::chrono::seconds(10));
  }
}

TEST(ClusterReplication, PeerWithFailingDiskIsReplaced) {
  for (const std::string bad : {"n2", "n3"}) {
    TestCluster fixture(3);
    for (int i = 0; i < 4; ++i) {
      fixture[bad].disk.fail({.call = sim::Call::sync});
      EXPECT_TRUE(fixture["n1"].push_blob("team/app", big + std::to_string(i))) << bad;
    }
  }
}

// The network is cut at many points of the transfer. The push must either succeed with two replicas or fail without a
// link.
TEST(ClusterReplication, PartitionAtAnyPointLeavesNoPartialPush) {
  std::set<std::string> outcomes;
  for (int step = 0; step < 60; ++step) {
    TestCluster fixture(2);
    io::MemorySource source(as_bytes(big));
    std::optional<Result<void>> done;
    io::TaskScope scope(fixture["n1"].executor);
    auto push = [](Member& member, io::ByteSource& body, std::optional<Result<void>>& out) -> io::Task<void> {
      out.emplace(co_await member.registry->push_blob(member.alice(), name("team/app"), big_digest, body));
    };
    scope.spawn("push", push(fixture["n1"], source, done));
    fixture.shared.world.run_for(std::chrono::milliseconds(step));
    fixture.network.cut(io::NodeId("n1"), io::NodeId("n2"));
    ASSERT_TRUE(fixture.shared.world.run_until([&] { return done.has_value(); }, std::chrono::minutes(2))) << step;
    const bool linked = fixture.shared.now().blob(name("team/app"), big_digest).value().has_value();
    EXPECT_EQ(done->has_value(), linked) << step;
    if (linked) {
      EXPECT_EQ(fixture.replica_count(big_digest), 2U) << step;
    }
    outcomes.insert(*done ? "done" : std::string(to_string(done->error().code)));
    fixture.network.heal();
    EXPECT_TRUE(fixture["n1"].push_blob("team/app", big)) << step;
    EXPECT_EQ(fixture["n1"].staged_files() + fixture["n2"].staged_files(), 0U) << step;
    sim::run(fixture.shared.world, fixture["n1"].executor, scope.close());
  }
  EXPECT_EQ(outcomes, (std::set<std::string>{"done", "unavailable"}));
}

// GC ticks pass between the replication and the commit, so the receipts must be renewed (H1).
TEST(ClusterReplication, ReceiptsAreRenewedWithoutMovingBytes) {
  TestCluster fixture(2);
  auto session = fixture["n1"].run(
      fixture["n1"].registry->begin_upload(fixture["n1"].alice(), name("team/app"), oci::Algorithm::sha256));
  fixture["n1"].store.reachable = false;
  io::MemorySource source(as_bytes(big));
  auto finish = [&](io::ByteSource& body) {
    return fixture["n1"].run(fixture["n1"].registry->finish_upload(fixture["n1"].alice(), name("team/app"),
                                                                   session->session, std::nullopt, body, big_digest));
  };
  EXPECT_TRUE(fails_with(finish(source), ErrorCode::unavailable));
  fixture.tick(5);
  fixture["n1"].store.reachable = true;
  io::MemorySource nothing({});
  EXPECT_TRUE(finish(nothing));
  EXPECT_EQ(fixture["n2"].asked["blob.put"], 1);
}

TEST(ClusterReplication, ReceiptFromAnotherDiskDoesNotCount) {
  TestCluster fixture(3);
  catalog::NodeRecord moved;
  moved.disk = "another";
  moved.boot = "boot-n2";
  fixture.shared.must([&](const catalog::Planning& p) -> Result<catalog::Plan> {
    meta::Commit commit{p.operation, {}, {{catalog::keys::node("n2"), encode(moved), 0}}, {}};
    return catalog::Plan{std::move(commit), std::nullopt};
  });
  for (int i = 0; i < 4; ++i) {
    const std::string content = big + std::to_string(i);
    ASSERT_TRUE(fixture["n1"].push_blob("team/app", content));
    EXPECT_TRUE(fixture["n3"].has_file(digest(content)));
  }
  EXPECT_EQ(fixture["n1"].store.barriers, 0U);  // No plan was rejected, so another peer was asked at once.
}

// ---- Fetching missing blobs ----

TEST(ClusterReplication, AnyNodeServesContentPushedToAnother) {
  TestCluster fixture(3);
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", big));
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", "{}"));
  const std::string body = image("{}", {big});
  ASSERT_TRUE(fixture["n1"].push_manifest("team/app", "v1", body));
  for (const std::string id : {"n1", "n2", "n3"}) {
    EXPECT_EQ(fixture[id].pull("team/app", "v1"), body) << id;
    EXPECT_EQ(fixture[id].pull_blob("team/app", big_digest), big) << id;
    EXPECT_TRUE(fixture[id].has_file(big_digest)) << id;
  }
}

TEST(ClusterReplication, ThousandReadersShareOneFetch) {
  TestCluster fixture(2);
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", big));
  ASSERT_TRUE(fixture["n2"].disk.remove(Member::path_of(big_digest)));
  fixture.stop("n2", false);  // The restart closes the cached file handles.
  fixture["n2"].start();
  int whole = 0;
  io::TaskScope scope(fixture["n2"].executor);
  auto read = [](Member& member, int& count) -> io::Task<void> {
    auto got = co_await member.registry->get_blob(member.alice(), name("team/app"), big_digest);
    if (got && got->reader->size() == big.size()) ++count;
  };
  for (int i = 0; i < 1000; ++i) scope.spawn("read", read(fixture["n2"], whole));
  fixture["n2"].run([](io::TaskScope& all) -> io::Task<bool> {
    co_await all.join();
    co_return true;
  }(scope));
  EXPECT_EQ(whole, 1000);
  EXPECT_EQ(fixture["n1"].replication->chains().served_whole(), 1U);
}

TEST(ClusterReplication, FetchOutlivesReaderThatStartedIt) {
  TestCluster fixture(2);
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", big));
  for (int step = 0; step < 40; ++step) {
    ASSERT_TRUE(fixture["n2"].disk.remove(Member::path_of(big_digest)));
    fixture.stop("n2", false);
    fixture["n2"].start();
    int whole = 0;
    auto read = [](Member& member, int& count) -> io::Task<void> {
      auto got = co_await member.registry->get_blob(member.alice(), name("team/app"), big_digest);
      if (got) ++count;
    };
    io::TaskScope first(fixture["n2"].executor);
    io::TaskScope rest(fixture["n2"].executor);
    int cut = 0;
    first.spawn("first", read(fixture["n2"], cut));
    for (int i = 0; i < 5; ++i) rest.spawn("rest", read(fixture["n2"], whole));
    fixture.shared.world.run_for(std::chrono::microseconds(500) * step);
    sim::run(fixture.shared.world, fixture["n2"].executor, first.close());
    sim::run(fixture.shared.world, fixture["n2"].executor, rest.join());
    EXPECT_EQ(whole, 5) << step;
    ASSERT_TRUE(
        fixture.shared.world.run_until([&] { return fixture["n2"].has_file(big_digest); }, std::chrono::minutes(1)));
    EXPECT_EQ(fixture["n2"].staged_files(), 0U) << step;
  }
}

TEST(ClusterReplication, BlobWithoutReachableReplicaIsUnavailable) {
  TestCluster fixture(3);
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", big));
  const std::string replica_node = fixture["n2"].has_file(big_digest) ? "n2" : "n3";
  const std::string other = replica_node == "n2" ? "n3" : "n2";
  fixture.stop("n1");
  fixture.stop(replica_node);
  EXPECT_EQ(fixture[other].pull_blob("team/app", big_digest), "unavailable");
  // A peer that also lacks the blob never forwards the request (T9).
  fixture["n1"].start();
  ASSERT_TRUE(fixture["n1"].disk.remove(Member::path_of(big_digest)));
  fixture["n1"].stop();
  fixture["n1"].start();
  EXPECT_EQ(fixture[other].pull_blob("team/app", big_digest), "unavailable");
  EXPECT_EQ(fixture["n1"].asked["blob.get"], 1);
  EXPECT_EQ(fixture[other].asked["blob.get"], 0);
  fixture[replica_node].start();
  EXPECT_EQ(fixture[other].pull_blob("team/app", big_digest), big);
}

TEST(ClusterReplication, StalledSourceIsReplaced) {
  TestCluster fixture(3);
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", big));
  const std::string replica_node = fixture["n2"].has_file(big_digest) ? "n2" : "n3";
  const std::string reader = replica_node == "n2" ? "n3" : "n2";
  for (const std::string& silent : {std::string("n1"), replica_node}) {
    (void)fixture[reader].disk.remove(Member::path_of(big_digest));
    fixture.stop(reader, false);
    fixture[reader].start();
    fixture[silent].executor.pause(std::chrono::seconds(20));
    EXPECT_EQ(fixture[reader].pull_blob("team/app", big_digest), big) << silent;
    fixture.shared.world.run_for(std::chrono::seconds(30));
  }
}

}  // namespace
}  // namespace hansa::registry::testing::replication_test
