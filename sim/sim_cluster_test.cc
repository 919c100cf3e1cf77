// Tests that run complete cluster members against the etcd model.
#include "sim/sim_cluster.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <ranges>
#include <set>

#include "host/node/identity.h"
#include "sim/ports/disk_tree.h"
#include "sim/workloads/image.h"

namespace hansa::sim::sim_cluster_test {
namespace {

using namespace std::chrono_literals;

class SimClusterTest : public ::testing::Test {
 protected:
  explicit SimClusterTest(SimClusterOptions options = {}) : cluster(world, std::move(options)) {}
  void start_all() {
    for (std::size_t i = 0; i < cluster.size(); ++i) cluster.start(i);
    ASSERT_TRUE(cluster.wait_until_joined(1min)) << cluster.start_error(0);
  }
  template <class T>
  std::optional<Result<T>> call(std::size_t i, std::function<io::Task<Result<T>>(registry::Registry&)> action) {
    return run(world, clients, cluster.call<Result<T>>(i, std::move(action)));
  }
  std::string push(std::size_t i, const std::string& content) {
    const auto source = std::make_shared<io::MemorySource>(as_bytes(content));
    const auto done = call<void>(i, [=, this](registry::Registry& registry) {
      return registry.push_blob(alice(), app, sha256(content), *source);
    });
    if (!done) return "cut off";
    return *done ? "pushed" : std::string(to_string(done->error().code));
  }
  std::string pull(std::size_t i, const std::string& content) {
    const auto got = call<registry::BlobContent>(
        i, [=, this](registry::Registry& registry) { return registry.get_blob(alice(), app, sha256(content)); });
    if (!got) return "cut off";
    return *got ? "pulled" : std::string(to_string(got->error().code));
  }
  // Kills the first member and restarts it with this identity in disk.json.
  void restart_with(const node::Identity& identity) {
    cluster.kill(0, Loss::nothing);
    ASSERT_TRUE(node::write_identity(cluster.disk(0), "/data", identity));
    cluster.start(0);
    ASSERT_TRUE(cluster.wait_until_ready(1min)) << cluster.start_error(0);
  }
  std::set<std::string> alarms() {
    std::set<std::string> all;
    for (std::size_t i = 0; i < cluster.size(); ++i) all.insert(cluster.node(i)->status().metadata->alarm);
    return all;
  }
  // Returns true if every watermark covers the blob and none refers to a revision that a restore has discarded.
  bool all_watermarks_cover(const std::string& content) {
    auto view = cluster.node(0)->catalog().snapshot();
    const auto since = view ? view->referenced_since(sha256(content)).value() : 0;
    for (std::size_t i = 0; since != 0 && i < cluster.size(); ++i) {
      const auto watermark = view->watermark(cluster.id(i).value()).value();
      if (!watermark || watermark->record.at.empty()) return false;
      const auto at = watermark->record.at.rbegin()->second;
      if (at < since || at > view->revision()) return false;
    }
    return since != 0;
  }
  static auth::Access alice() { return {auth::Identity{.user = "alice", .groups = {}}, auth::allow_everything()}; }

  World world{{.seed = 3, .order = Order::between_executors}};
  SimExecutor clients{world, "clients"};
  SimCluster cluster;
  const oci::RepositoryName app = *oci::RepositoryName::parse("team/app");
};

TEST_F(SimClusterTest, EveryMemberServesABlobPushedToAnyMember) {
  start_all();
  EXPECT_EQ(push(0, "content"), "pushed");
  for (std::size_t i = 0; i < cluster.size(); ++i) EXPECT_EQ(pull(i, "content"), "pulled");
}

TEST_F(SimClusterTest, KilledMemberRestartsWithAllAcknowledgedData) {
  start_all();
  EXPECT_EQ(push(1, "content"), "pushed");
  cluster.kill(1, Loss::unsynced);
  EXPECT_FALSE(cluster.running(1));
  EXPECT_EQ(push(1, "other"), "cut off");
  EXPECT_EQ(push(0, "other"), "pushed");
  cluster.start(1);
  ASSERT_TRUE(cluster.wait_until_ready(1min)) << cluster.start_error(1);
  EXPECT_EQ(pull(1, "content"), "pulled");
  EXPECT_EQ(pull(1, "other"), "pulled");
}

class MixedVersionsTest : public SimClusterTest {
 protected:
  MixedVersionsTest() : SimClusterTest({.node = {}, .mixed_versions = true}) {}
};

TEST_F(MixedVersionsTest, RollingUpgradePreservesFieldsOfTheNewerVersion) {
  start_all();
  for (int round = 0; round < 4; ++round) {
    for (std::size_t i = 0; i < cluster.size(); ++i) {
      cluster.stop(i);
      cluster.start(i);
      ASSERT_TRUE(cluster.wait_until_joined(1min)) << cluster.start_error(i);
      const std::string content = std::to_string(round) + " through " + std::to_string(i);
      EXPECT_EQ(push(i, content), "pushed");
      EXPECT_EQ(pull((i + 1) % cluster.size(), content), "pulled");
    }
  }
  EXPECT_EQ(cluster.versions().dropped(), std::set<std::string>());
  EXPECT_GT(cluster.versions().kept(), 0U);
}

// Simulates restoring a disk snapshot. The node did not restart after the snapshot, but it did write watermarks.
TEST_F(SimClusterTest, SnapshotOfARunningNodesDiskIsDetectedAsStale) {
  start_all();
  EXPECT_EQ(push(1, "content"), "pushed");
  world.run_for(10s);
  EXPECT_EQ(cluster.registered_disk(0), cluster.initial_disk(0));
  const auto image = node::read_identity(cluster.disk(0), "/data").value().value();
  restart_with(image);
  EXPECT_EQ(cluster.registered_disk(0), cluster.initial_disk(0)) << "the snapshot is still current";
  const auto older = node::read_identity(cluster.disk(0), "/data").value().value();
  EXPECT_EQ(push(1, "other"), "pushed");
  world.run_for(10s);
  restart_with(older);
  EXPECT_NE(cluster.registered_disk(0), cluster.initial_disk(0));
  EXPECT_EQ(pull(0, "content"), "pulled");
  EXPECT_EQ(pull(0, "other"), "pulled");
}

TEST_F(SimClusterTest, ReplacementMachineIsBackfilled) {
  start_all();
  EXPECT_EQ(push(0, "content"), "pushed");
  const std::string lost = cluster.id(1).value();
  cluster.kill(1, Loss::unsynced);
  cluster.replace(1);
  EXPECT_NE(cluster.id(1).value(), lost);
  EXPECT_FALSE(cluster.has_file(1, sha256("content")));
  cluster.start(1);
  const auto forgotten = [&] {
    std::function<io::Task<Result<std::string>>(node::Node&)> action = [lost](node::Node& node) {
      return node.cluster_operation(node::parse_operation("forget", lost).value());
    };
    const auto answer = run(world, clients, cluster.call_node<Result<std::string>>(0, std::move(action)));
    return answer && answer->has_value();
  };
  for (int tries = 0; tries < 20 && !forgotten(); ++tries) world.run_for(1s);  // Retries until its lease has expired.
  EXPECT_TRUE(cluster.wait_until_joined(1min));
  EXPECT_TRUE(world.run_until([this] { return cluster.has_file(1, sha256("content")); }, 1min));
}

TEST_F(SimClusterTest, RolledBackDiskCountsAsNewAndIsBackfilled) {
  start_all();
  auto image = cluster.disk(1).image();
  EXPECT_EQ(push(0, "content"), "pushed");
  EXPECT_TRUE(world.run_until([this] { return cluster.has_file(1, sha256("content")); }, 1min));
  world.run_for(5s);  // Lets its watermark cover the blob.
  cluster.kill(1, Loss::nothing);
  cluster.roll_back_disk(1, std::move(image));
  EXPECT_FALSE(cluster.has_file(1, sha256("content")));
  cluster.start(1);
  ASSERT_TRUE(cluster.wait_until_ready(1min)) << cluster.start_error(1);
  EXPECT_NE(cluster.registered_disk(1), cluster.initial_disk(1));
  EXPECT_EQ(pull(1, "content"), "pulled");
  EXPECT_TRUE(world.run_until([this] { return cluster.has_file(1, sha256("content")); }, 1min));
}

// The id might come from a terminal with another encoding.
TEST_F(SimClusterTest, InvalidUtf8NodeIdIsReportedAsUnknownMember) {
  start_all();
  std::function<io::Task<Result<std::string>>(node::Node&)> action = [](node::Node& node) {
    return node.cluster_operation(node::parse_operation("may-stop", "\xe4").value());
  };
  const auto answer = run(world, clients, cluster.call_node<Result<std::string>>(0, std::move(action)));
  ASSERT_TRUE(answer && *answer);
  EXPECT_NE((*answer)->find("\"reason\""), std::string::npos);
}

TEST_F(SimClusterTest, UnrecognisedDiskHasNoWatermarkUntilItsFilesAreVerified) {
  start_all();
  EXPECT_EQ(push(0, std::string(100'000'000, 'h')), "pushed");  // Takes half a second to hash.
  world.run_for(10s);
  auto old = node::read_identity(cluster.disk(0), "/data").value().value();
  old.boot = old.next = "0123";
  restart_with(old);
  const auto claims = [this] {
    auto view = cluster.node(1)->catalog().snapshot().value();
    const auto watermark = view.watermark(cluster.id(0).value()).value();
    return watermark && !watermark->record.at.empty();
  };
  const auto unchecked = [this] { return node::read_identity(cluster.disk(0), "/data").value()->unchecked; };
  EXPECT_TRUE(unchecked());
  int checks = 0;
  for (; unchecked(); world.run_for(10ms), ++checks) ASSERT_FALSE(claims()) << checks;
  EXPECT_GT(checks, 30);
  EXPECT_TRUE(world.run_until(claims, 1min));
}

TEST_F(SimClusterTest, BackfillBacksOffWhileTheDiskIsFull) {
  start_all();
  const auto content = [](int i) { return std::string(1'000'000, static_cast<char>('A' + i)); };
  cluster.kill(2, Loss::nothing);
  for (int i = 0; i < 12; ++i) EXPECT_EQ(push(0, content(i)), "pushed");
  const auto space = cluster.disk(2).space("/data").value();
  cluster.disk(2).set_capacity(space.total - space.available + 600'000);  // Enough for its view.
  cluster.start(2);
  ASSERT_TRUE(cluster.wait_until_ready(1min)) << cluster.start_error(2);
  world.run_for(15s);
  const auto before = cluster.disk(2).calls(Call::open);
  world.run_for(15s);
  EXPECT_LT(cluster.disk(2).calls(Call::open) - before, 60U);
  cluster.disk(2).set_capacity(std::nullopt);
  std::vector<oci::Digest> digests;
  for (int i = 0; i < 12; ++i) digests.push_back(sha256(content(i)));
  const auto all = [&] {
    return std::ranges::all_of(digests, [&](const auto& one) { return cluster.has_file(2, one); });
  };
  EXPECT_TRUE(world.run_until(all, 3min));
}

TEST_F(SimClusterTest, MemberCutOffFromEtcdRejectsPushesUntilHealed) {
  start_all();
  cluster.cut_from_etcd(2);
  EXPECT_NE(push(2, "content"), "pushed");
  EXPECT_EQ(push(2, "other"), "unavailable") << "after the first failure, pushes fail fast";
  EXPECT_EQ(push(0, "content"), "pushed");
  cluster.heal();
  world.run_for(5s);
  EXPECT_EQ(push(2, "content"), "pushed");
}

// The member gets a new lease, but the write of its liveness record is lost.
TEST_F(SimClusterTest, FailedLivenessRecordWriteIsRetried) {
  start_all();
  cluster.cut_from_etcd(2);
  world.run_for(5s);
  cluster.etcd().set_faults({.unknown_lost = 1000});
  cluster.heal();
  world.run_for(20s);
  cluster.etcd().set_faults({});
  EXPECT_TRUE(cluster.wait_until_joined(20s));
}

TEST_F(SimClusterTest, MemberStartsOnlyOnceEtcdIsAvailable) {
  cluster.etcd().set_available(false);
  cluster.start(0);
  EXPECT_FALSE(world.run_until([this] { return cluster.ready(0); }, 30s));
  cluster.kill(0, Loss::unsynced);
  cluster.start(0);
  cluster.heal();
  EXPECT_TRUE(world.run_until([this] { return cluster.ready(0); }, 1min)) << cluster.start_error(0);
}

// A restore loses acknowledged writes, so every member must raise the alarm and serve the restored state.
TEST_F(SimClusterTest, EtcdRestoreRaisesTheAlarmAndRollsBackEveryView) {
  start_all();
  EXPECT_EQ(push(0, "kept"), "pushed");
  const auto backup = cluster.etcd().save();
  EXPECT_EQ(push(1, "lost"), "pushed");
  world.run_for(1s);  // Lets every view catch up.
  cluster.etcd().restore(backup);
  world.run_for(10s);
  EXPECT_EQ(alarms(), std::set<std::string>{"rewound"});
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    EXPECT_EQ(pull(i, "kept"), "pulled");
    EXPECT_EQ(pull(i, "lost"), "not_found");
  }
  EXPECT_EQ(push(2, "lost"), "pushed");
  EXPECT_EQ(pull(0, "lost"), "pulled");
}

// The member is still writing events from before the restore to its view when it detects the restore.
TEST_F(SimClusterTest, LaggingMemberDoesNotServeLostWritesAfterEtcdRestore) {
  start_all();
  const auto backup = cluster.etcd().save();
  EXPECT_EQ(push(0, "lost"), "pushed");
  world.run_for(1s);  // Lets every view catch up.
  cluster.cut(0, 1);  // The second replica goes to another member.
  cluster.disk(1).set_delay(50ms, 50ms);
  EXPECT_EQ(push(0, "lost too"), "pushed");
  world.run_for(5ms);  // Member 1 is now writing the event to its view.
  cluster.disk(1).set_delay(0ms, 0ms);
  cluster.etcd().restore(backup);
  EXPECT_EQ(pull(1, "lost"), "not_found");
}

// The expiry of a liveness record does not write `head`, so it moves a view past a lost commit without revealing it.
TEST_F(SimClusterTest, LeaseIsNotUsedPastALostCommit) {
  cluster.set_read_leases({.settings = {.span = 10s, .reads_to_register = 1}});
  start_all();
  EXPECT_EQ(push(0, "content"), "pushed");
  for (int i = 0; i < 10; ++i, world.run_for(1s)) EXPECT_EQ(pull(2, "content"), "pulled");
  ASSERT_GT(cluster.leased_reads(2), 0U);
  cluster.kill(1, Loss::nothing);
  auto& etcd = cluster.etcd();
  meta::LeaseId alive = 0;
  for (const auto& [id, lease] : etcd.save().leases) {
    if (lease.keys.contains("hansa/liveness/" + cluster.id(1).value())) alive = id;
  }
  ASSERT_NE(alive, 0U);
  etcd.lose(etcd.state().revision + 1);
  clients.start_timer(100ms, [&etcd, alive] { etcd.expire(alive); });
  const auto deleted = call<void>(
      0, [this](registry::Registry& registry) { return registry.delete_blob(alice(), app, sha256("content")); });
  ASSERT_TRUE(deleted && *deleted);
  EXPECT_EQ(pull(2, "content"), "not_found");
}

// A watermark that kept a discarded revision would not advance until etcd reached that revision again.
TEST_F(SimClusterTest, WatermarksAdvanceAfterEtcdRestore) {
  start_all();
  world.run_for(10s);  // Lets every disk publish a watermark.
  const auto backup = cluster.etcd().save();
  for (int i = 0; i < 200; ++i) EXPECT_EQ(push(1, "lost " + std::to_string(i)), "pushed");
  world.run_for(10s);
  cluster.etcd().restore(backup);
  world.run_for(10s);
  EXPECT_EQ(push(2, "new"), "pushed");
  EXPECT_TRUE(world.run_until([this] { return all_watermarks_cover("new"); }, 10s));
}

// The restored store records an earlier run of the member, as it would if another process had taken over its id.
TEST_F(SimClusterTest, MemberRestartedSinceTheBackupKeepsWorkingAfterEtcdRestore) {
  start_all();
  world.run_for(10s);
  cluster.stop(1);
  world.run_for(5s);  // Lets its liveness lease expire.
  const auto backup = cluster.etcd().save();
  cluster.start(1);
  ASSERT_TRUE(cluster.wait_until_joined(1min)) << cluster.start_error(1);
  EXPECT_EQ(push(0, "lost"), "pushed");
  world.run_for(10s);
  cluster.etcd().restore(backup);
  world.run_for(10s);
  EXPECT_EQ(push(2, "new"), "pushed");
  EXPECT_TRUE(world.run_until([this] { return all_watermarks_cover("new"); }, 30s));
  EXPECT_EQ(cluster.registered_disk(1), cluster.initial_disk(1));
  const auto tick = cluster.node(2)->catalog().newest_tick();
  EXPECT_TRUE(world.run_until([&] { return cluster.node(2)->catalog().newest_tick() > tick + 1; }, 1h))
      << "the GC clock keeps ticking";
}

class SimClusterGcTest : public SimClusterTest {
 protected:
  SimClusterGcTest() : SimClusterTest({.node = with_grace(4s)}) {}
  static node::Options with_grace(io::Duration grace) {
    node::Options options;
    options.gc.grace = grace;
    options.gc.interval = grace / 8;
    return options;
  }
  std::string put(const Image& image) {
    const auto done = call<registry::ManifestPushed>(0, [=, this](registry::Registry& registry) {
      return registry.put_manifest(alice(), app,
                                   {.reference = *oci::Tag::parse("v1"),
                                    .tags = {},
                                    .media_type = std::string(image.type),
                                    .body = image.body,
                                    .if_match = {}});
    });
    if (!done) return "cut off";
    return *done ? "pushed" : describe(done->error());
  }
};

// The watermarks in the backup cover files that have been deleted since.
TEST_F(SimClusterGcTest, BlobsCollectedSinceTheBackupAreBackfilledAfterEtcdRestore) {
  start_all();
  SimRandom random = world.random("image");
  const Image image = draw_image(random);
  for (const auto& [digest, content] : image.blobs) EXPECT_EQ(push(0, content), "pushed");
  EXPECT_EQ(put(image), "pushed");
  const auto copies = [&](std::size_t least) {
    return std::ranges::all_of(image.blobs,
                               [&](const auto& blob) { return cluster.replica_count(blob.first) >= least; });
  };
  ASSERT_TRUE(world.run_until([&] { return copies(3); }, 1min));
  world.run_for(5s);  // Lets the watermarks cover the blobs.
  const auto backup = cluster.etcd().save();
  cluster.stop(2);
  const auto removed = call<void>(0, [&](registry::Registry& registry) {
    return registry.delete_manifest(alice(), app, oci::Reference(image.digest));
  });
  ASSERT_TRUE(removed && *removed);
  const auto gone = [&] { return !cluster.has_file(0, image.config) && !cluster.has_file(1, image.config); };
  ASSERT_TRUE(world.run_until(gone, 2min));
  cluster.etcd().restore(backup);
  cluster.start(2);
  ASSERT_TRUE(cluster.wait_until_joined(1min));
  EXPECT_TRUE(world.run_until([&] { return copies(3); }, 2min));
  for (const auto& [digest, content] : image.blobs) EXPECT_EQ(pull(0, content), "pulled");
}

TEST_F(SimClusterTest, EveryMemberDetectsCommitsLostByAVoter) {
  start_all();
  EXPECT_EQ(push(0, "kept"), "pushed");
  world.run_for(5s);
  EXPECT_EQ(push(1, "lost"), "pushed");
  // Only a member that has applied the commit can notice its loss.
  const auto all_applied = [&] {
    return std::ranges::all_of(std::views::iota(std::size_t{0}, cluster.size()), [&](std::size_t i) {
      return cluster.node(i)->catalog().snapshot()->revision() == cluster.etcd().state().revision;
    });
  };
  ASSERT_TRUE(world.run_until(all_applied, 1s));
  cluster.etcd().lose_last(1);
  world.run_for(10s);
  EXPECT_EQ(alarms(), std::set<std::string>{"rewound"});
  for (std::size_t i = 0; i < cluster.size(); ++i) EXPECT_EQ(pull(i, "lost"), "not_found");
}

}  // namespace
}  // namespace hansa::sim::sim_cluster_test
