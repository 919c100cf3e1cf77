// Tests of read leases between whole nodes, on etcd and on a commit log. Times are simulated and therefore exact.
#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "extensions/accounts/node_part.h"
#include "sim/bucket_cluster.h"
#include "sim/sim_cluster.h"
#include "sim/workloads/image.h"

namespace hansa::sim::lease_protocol_test {
namespace {

using namespace std::chrono_literals;

constexpr io::Duration span = 2s;
constexpr io::Duration tick = 1min;     // Of garbage collection.
constexpr io::Duration prompt = 500ms;  // Longer than any operation that waits for no silent reader.

template <class Cluster>
class LeaseProtocol : public ::testing::Test {
 protected:
  explicit LeaseProtocol(std::size_t nodes = 3) : cluster(world, {.nodes = nodes}) {
    cluster.set_read_leases({.settings = {.span = span, .idle_limit = 10s}});
    cluster.customise([](std::size_t, node::Ports&, node::Options& options) {
      accounts::add_to(options);
      options.gc.grace = 8 * tick;
    });
    cluster.start_all();
    EXPECT_TRUE(cluster.wait_until_joined(1min));
    EXPECT_TRUE(push(0, "app", "old"));
  }

  template <class T>
  Result<T> call(std::size_t i, std::function<io::Task<Result<T>>(node::Node&)> action) {
    return run(world, clients, cluster.template call_node<Result<T>>(i, std::move(action))).value();
  }
  static std::string index(const std::string& version) {
    return R"({"schemaVersion":2,"mediaType":")" + std::string(oci::media_type::image_index) +
           R"(","manifests":[],"annotations":{"version":")" + version + R"("}})";
  }
  static io::Task<Result<registry::ManifestPushed>> put(node::Node& node, const std::string& repository,
                                                        const std::string& version) {
    registry::ManifestPush change;
    change.reference = latest();
    change.media_type = oci::media_type::image_index;
    change.body = index(version);
    return node.registry().put_manifest(alice(), name(repository), std::move(change));
  }
  bool push(std::size_t i, const std::string& repository, const std::string& version) {
    return call<registry::ManifestPushed>(i, [=](node::Node& node) { return put(node, repository, version); })
        .has_value();
  }
  // Starts a request and lets it commit, without waiting for its response.
  template <class T>
  void begin(std::size_t i, std::function<io::Task<Result<T>>(node::Node&)> action) {
    const auto ignore = [](io::Task<std::optional<Result<T>>> request) -> io::Task<void> {
      EXPECT_TRUE((co_await std::move(request)).value().has_value());
    };
    background.spawn("request", ignore(cluster.template call_node<Result<T>>(i, std::move(action))));
    world.run_for(prompt / 2);
  }
  // Returns "old", "new" or the error code.
  std::string version(std::size_t i, const std::string& repository = "app") {
    const auto head = call<registry::ManifestHead>(
        i, [=](node::Node& node) { return node.registry().head_manifest(alice(), name(repository), latest()); });
    if (!head) return std::string(to_string(head.error().code));
    return std::string(head->stale ? "stale " : "") + (head->digest == sha256(index("old")) ? "old" : "new");
  }
  bool upload(std::size_t i, const std::string& content) {
    io::MemorySource source(as_bytes(content));
    const auto push = [&](node::Node& node) {
      return node.registry().push_blob(alice(), name("fresh"), sha256(content), source);
    };
    return call<void>(i, push).has_value();
  }
  Result<registry::BlobHead> head_blob(std::size_t i, const std::string& content) {
    return call<registry::BlobHead>(
        i, [&](node::Node& node) { return node.registry().head_blob(alice(), name("fresh"), sha256(content)); });
  }
  // Returns true if the node answers a pusher's HEAD without a barrier or a commit, both of which take time.
  bool answers_at_once(std::size_t i, const std::string& content, bool present) {
    const std::uint64_t barriers = cluster.node(i)->status().metadata->barriers;
    EXPECT_EQ(head_blob(i, content).has_value(), present);
    return cluster.node(i)->status().metadata->barriers == barriers;
  }
  read_lease::Statistics statistics(std::size_t i) { return cluster.node(i)->status().read_leases.value(); }
  void read_for(io::Duration time) {
    for (const io::Duration end = world.now() + time; world.now() < end; world.run_for(100ms)) {
      for (std::size_t i = 0; i < cluster.size(); ++i) {
        if (cluster.ready(i)) version(i);
      }
    }
  }
  void take_leases() {
    for (int i = 0; i < 10 && statistics(0).readers < cluster.size(); ++i) read_for(1s);
    read_for(prompt);
    for (std::size_t i = 0; i < cluster.size(); ++i) ASSERT_TRUE(statistics(i).held);
  }
  void isolate(std::size_t i) {
    cluster.cut_from_peers(i);
    cluster.cut_from_metadata(i);
  }
  template <class Action>
  io::Duration time_of(Action action) {
    const io::Duration began = world.now();
    action();
    return world.now() - began;
  }
  io::Duration time_of_push(std::size_t i) {
    return time_of([&] { EXPECT_TRUE(push(i, "app", "new")); });
  }
  void TearDown() override { run(world, clients, background.join()); }

  static auth::Access alice() { return {auth::Identity{.user = "alice", .groups = {}}, auth::allow_everything()}; }
  static oci::RepositoryName name(const std::string& text) { return oci::RepositoryName::parse(text).value(); }
  static oci::Tag latest() { return oci::Tag::parse("latest").value(); }

  World world{{.seed = 5, .order = Order::between_executors}};
  SimExecutor clients{world, "clients"};
  io::TaskScope background{clients};
  Cluster cluster;
};

using Engines = ::testing::Types<SimCluster, BucketCluster>;
TYPED_TEST_SUITE(LeaseProtocol, Engines);

TYPED_TEST(LeaseProtocol, BusyNodesReadWithoutBarriersAndIdleOnesGiveUpTheirLeases) {
  EXPECT_EQ(this->version(1), "old");
  this->world.run_for(1s);
  EXPECT_EQ(this->statistics(0).readers, 0U);
  this->take_leases();
  EXPECT_LT(this->time_of_push(0), prompt);
  EXPECT_EQ(this->version(1), "new");
  const std::uint64_t reads = this->statistics(1).reads;
  for (int i = 0; i < 30; ++i, this->world.run_for(200ms)) EXPECT_EQ(this->version(1), "new");
  EXPECT_EQ(this->statistics(1).reads, reads + 30);
  this->world.run_for(11s);
  EXPECT_FALSE(this->statistics(1).held);
  EXPECT_EQ(this->statistics(0).readers, 0U);
}

TYPED_TEST(LeaseProtocol, WriteWaitsUntilTheLeaseOfAnIsolatedReaderHasRunOutAndThenRemovesIt) {
  this->take_leases();
  this->isolate(2);
  EXPECT_EQ(this->version(2), "old");
  EXPECT_GE(this->time_of_push(0), span + span / 10);
  EXPECT_EQ(this->version(2), "stale old");
  EXPECT_GE(this->statistics(0).expired_waits, 1U);
  this->world.run_for(span / 2 + prompt);
  EXPECT_LT(this->time_of_push(1), prompt);
  this->world.run_for(span);
  EXPECT_EQ(this->statistics(0).readers, 2U);
}

TYPED_TEST(LeaseProtocol, ReaderThatLagsBehindTheStoreConfirmsAndStopsAnswering) {
  this->take_leases();
  this->cluster.cut_from_metadata(2);
  EXPECT_LT(this->time_of_push(0), span);
  EXPECT_EQ(this->version(2), "new");
  EXPECT_EQ(this->statistics(0).expired_waits, 0U);
}

TYPED_TEST(LeaseProtocol, AnswerWaitsForAnUnstableChangeOfItsOwnRepositoryOnly) {
  ASSERT_TRUE(this->push(0, "other", "old"));
  this->take_leases();
  this->isolate(2);
  this->template begin<registry::ManifestPushed>(0,
                                                 [](node::Node& node) { return TestFixture::put(node, "app", "new"); });
  EXPECT_LT(this->time_of([&] { EXPECT_EQ(this->version(1, "other"), "old"); }), prompt);
  EXPECT_EQ(this->version(1), "new");
  EXPECT_NE(this->version(2), "old");
}

TYPED_TEST(LeaseProtocol, RefusalWaitsForTheChangeThatCausedIt) {
  this->take_leases();
  this->isolate(2);
  const auto remove = [](node::Node& node) {
    return node.registry().delete_manifest(TestFixture::alice(), TestFixture::name("app"), TestFixture::latest());
  };
  this->template begin<void>(0, remove);
  const auto again = this->template call<void>(1, remove);
  ASSERT_FALSE(again);
  EXPECT_EQ(again.error().code, ErrorCode::not_found);
  EXPECT_NE(this->version(2), "old");
}

TYPED_TEST(LeaseProtocol, RevokedSessionIsRefusedOnlyOnceNoLeaseAcceptsIt) {
  using Found = accounts::Credential<accounts::SessionRecord>;
  const auto secret = this->template call<std::string>(
      0, [](node::Node& node) { return accounts::of(node).sessions().start({.user = "alice"}); });
  const std::string id = accounts::session_id_of(secret.value());
  const auto find = [id](node::Node& node) { return accounts::of(node).sessions().find(id, ""); };
  this->take_leases();
  this->isolate(2);
  EXPECT_EQ(this->time_of([&] { EXPECT_NE(this->template call<Found>(2, find).value().record, nullptr); }), 0s);
  this->template begin<std::vector<accounts::SessionRecord>>(
      0, [id](node::Node& node) { return accounts::of(node).sessions().revoke(id, ""); });
  EXPECT_EQ(this->template call<Found>(1, find).value().record, nullptr);
  EXPECT_FALSE(this->statistics(2).held);
}

TYPED_TEST(LeaseProtocol, NewBlobWaitsForReadersAndIsNeverReportedAbsent) {
  this->take_leases();
  this->isolate(2);
  const std::string content = "layer";
  EXPECT_GE(this->time_of([&] { EXPECT_TRUE(this->upload(0, content)); }), prompt);
  ASSERT_FALSE(this->statistics(2).held);
  const auto pulled = this->template call<registry::BlobContent>(2, [&](node::Node& node) {
    return node.registry().get_blob(this->alice(), this->name("fresh"), sha256(content));
  });
  ASSERT_FALSE(pulled);
  EXPECT_EQ(pulled.error().code, ErrorCode::unavailable);
}

TYPED_TEST(LeaseProtocol, NodeThatOneMemberCannotCallTakesNoLeaseUntilItCan) {
  this->take_leases();
  this->cluster.cut(0, 2);
  EXPECT_LT(this->time_of_push(0), span);  // The reader learns of its revocation from the store, and leaves.
  EXPECT_EQ(this->version(2), "new");
  EXPECT_EQ(this->statistics(0).revocations, 1U);
  this->read_for(8s);
  EXPECT_FALSE(this->statistics(2).held);
  EXPECT_LT(this->time_of_push(0), prompt);
  this->cluster.heal();
  this->take_leases();
}

TYPED_TEST(LeaseProtocol, CleanStopDelaysNoWriteAndACrashedReaderIsRemovedWithoutOne) {
  this->take_leases();
  this->cluster.stop(2);
  EXPECT_LT(this->time_of_push(0), prompt);
  this->cluster.kill(1, Loss::nothing);
  this->cluster.start(1);
  ASSERT_TRUE(this->cluster.wait_until_ready(1min));
  this->read_for(15s);
  EXPECT_LT(this->time_of_push(0), prompt);
}

TYPED_TEST(LeaseProtocol, NodeWithLeasesOffTakesNoneAndStillWaitsForTheOthers) {
  this->cluster.stop(0);
  this->cluster.set_read_leases({.settings = {.span = 0s}});
  this->cluster.start(0);
  ASSERT_TRUE(this->cluster.wait_until_joined(1min));
  this->read_for(4s);
  EXPECT_EQ(this->statistics(0).reads, 0U);
  ASSERT_TRUE(this->statistics(2).held);
  this->isolate(2);
  EXPECT_GE(this->time_of_push(0), span);
}

class LoneStatelessNode : public LeaseProtocol<BucketCluster> {
 protected:
  LoneStatelessNode() : LeaseProtocol(1) {}
};

TEST_F(LoneStatelessNode, TakesALeaseAndWaitsForNoReader) {
  take_leases();
  EXPECT_TRUE(push(0, "app", "new"));
  EXPECT_EQ(time_of([&] { EXPECT_EQ(version(0), "new"); }), 0s);
  EXPECT_EQ(statistics(0).waits, 0U);
}

TYPED_TEST(LeaseProtocol, HeadOfAPusherPassesABarrierOnlyIfTheBlobMayNeedARenewal) {
  this->take_leases();
  EXPECT_TRUE(this->answers_at_once(1, "layer", false));
  ASSERT_TRUE(this->upload(1, "layer"));
  EXPECT_TRUE(this->answers_at_once(1, "layer", true));
  this->read_for(tick + span);
  EXPECT_FALSE(this->answers_at_once(1, "layer", true)) << "the lease may hide a second tick";
}

TYPED_TEST(LeaseProtocol, ReaderThatLacksAnUploadDoesNotReportItAsAbsent) {
  this->take_leases();
  this->cluster.cut_from_metadata(2);
  ASSERT_TRUE(this->upload(0, "layer"));
  const auto cut_off = this->head_blob(2, "layer");
  EXPECT_TRUE(cut_off || cut_off.error().code == ErrorCode::unavailable);
}

using LeasesOnEtcd = LeaseProtocol<SimCluster>;

TEST_F(LeasesOnEtcd, CachedAnswersAndPromisesFromBeforeARestoreAreDropped) {
  take_leases();
  const EtcdBackup backup = cluster.etcd().save();
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(push(0, "app", "new"));
  EXPECT_EQ(version(1), "new");
  cluster.etcd().restore(backup);
  read_for(span + span);
  take_leases();
  EXPECT_EQ(time_of([&] { EXPECT_EQ(version(1), "old"); }), 0s);
  EXPECT_LT(time_of_push(0), prompt);
  EXPECT_EQ(version(1), "new");
}

// The parameter is the reader with the fault. One of them is the coordinator.
class CoordinatedReaders : public LeaseProtocol<SimCluster>, public ::testing::WithParamInterface<std::size_t> {
 protected:
  CoordinatedReaders() : LeaseProtocol(4) {}
  const std::size_t faulty = GetParam();
  const std::size_t writer = (faulty + 1) % cluster.size();
};
INSTANTIATE_TEST_SUITE_P(Each, CoordinatedReaders, ::testing::Range<std::size_t>(0, 4));

TEST_P(CoordinatedReaders, WriteOutlastsTheLeaseOfAnIsolatedReader) {
  take_leases();
  isolate(faulty);
  EXPECT_EQ(version(faulty), "old");
  EXPECT_LT(time_of_push(writer), 2 * span);
  EXPECT_EQ(version(faulty), "stale old");
}

TEST_P(CoordinatedReaders, ReaderThatLagsBehindTheStoreDelaysNoWriteByALease) {
  take_leases();
  cluster.cut_from_metadata(faulty);
  EXPECT_LT(time_of_push(writer), span / 2);
  EXPECT_LT(time_of([&] { EXPECT_TRUE(push(writer, "other", "new")); }), prompt);
  EXPECT_EQ(version(faulty), "new");
}

TEST_P(CoordinatedReaders, CoordinatorWhoseViewIsBehindDeclines) {
  take_leases();
  cluster.cut_from_metadata(faulty);
  EXPECT_LT(time_of_push(writer), prompt / 2);
  // The coordinator now knows that it is behind, so the other writers do not wait for its view at all.
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    if (i == faulty) continue;
    const read_lease::Statistics before = statistics(i);
    EXPECT_TRUE(push(i, "app", "from " + std::to_string(i)));
    const read_lease::Statistics after = statistics(i);
    EXPECT_LT(after.waited - before.waited, static_cast<int>(after.waits - before.waits) * 50ms);
    EXPECT_EQ(after.expired_waits, 0U);
  }
  EXPECT_EQ(version(faulty), "new");
}

class ManyReaders : public LeaseProtocol<SimCluster> {
 protected:
  ManyReaders() : LeaseProtocol(10) {}
};

// Most nodes learn from one reader that the change is stable, so they must also cope with the loss of any reader.
TEST_F(ManyReaders, AnswerOnlyWithStableChanges) {
  take_leases();
  EXPECT_LT(time_of_push(0), prompt);
  for (std::size_t i = 1; i < cluster.size(); ++i) EXPECT_LT(time_of([&] { EXPECT_EQ(version(i), "new"); }), 100ms);
  isolate(9);
  begin<registry::ManifestPushed>(0, [](node::Node& node) { return put(node, "app", "old"); });
  EXPECT_EQ(version(1), "old");
  EXPECT_NE(version(9), "new");
}

}  // namespace
}  // namespace hansa::sim::lease_protocol_test
