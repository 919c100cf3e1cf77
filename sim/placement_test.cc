// Tests of a number of replicas on complete cluster members (docs/design/placement.md).
#include "catalog/placement/placement.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "catalog/plan/placement_plan.h"
#include "sim/sim_cluster.h"
#include "sim/workloads/fault_loop.h"
#include "sim/workloads/image.h"

namespace hansa::sim::placement_test {
namespace {

using Indexes = std::set<std::size_t>;

class PlacedReplicas : public ::testing::Test {
 protected:
  static constexpr std::size_t machines = 5;
  static constexpr io::Duration limit = std::chrono::minutes(2);

  PlacedReplicas() {
    cluster.customise([this](std::size_t i, node::Ports&, node::Options& options) {
      options.cluster->replicas = 2;
      options.cluster->zone = zones[i];
      options.cluster->min_free_space = 2 * GiB;
      options.cluster->repair_delay = repair_delay;
      options.cluster->drop_delay = std::chrono::seconds(1);
    });
  }
  void start(std::size_t members) {
    for (std::size_t i = 0; i < members; ++i) cluster.start(i);
    ASSERT_TRUE(cluster.wait_until_joined(limit)) << cluster.start_error(0);
  }
  bool push(std::size_t i, const std::string& content) {
    io::MemorySource body(as_bytes(content));
    const auto done = run(world, clients, cluster.call<Result<void>>(i, [&](registry::Registry& registry) {
      return registry.push_blob(client(), *oci::RepositoryName::parse("app"), sha256(content), body);
    }));
    if (done && *done) pushed.push_back(sha256(content));
    return done && *done;
  }
  void push_many(std::size_t i, std::size_t count) {
    for (std::size_t n = 0; n < count; ++n) ASSERT_TRUE(push(i, "blob " + std::to_string(pushed.size())));
  }
  void set_replicas(std::uint64_t replicas) {
    const catalog::Planner plan = [replicas](const catalog::Planning& p) { return plan_set_replicas(p, replicas); };
    ASSERT_TRUE(run(world, cluster.executor(0), cluster.node(0)->catalog().submit(plan)));
  }
  void fill_disk(std::size_t i) {
    cluster.disk(i).set_capacity(1 * GiB);
    world.run_for(std::chrono::seconds(5));
  }

  catalog::ClusterLayout layout() { return cluster.node(0)->catalog().snapshot()->layout().value()->record; }
  Indexes assigned(const oci::Digest& digest, const std::set<std::string>& skipped = {}) {
    Indexes members;
    for (const auto& id : catalog::Placement(layout()).members_of(digest, skipped)) {
      members.insert(cluster.index_of(id).value());
    }
    return members;
  }
  Indexes stored_on(const oci::Digest& digest) {  // Among the members that are running.
    Indexes members;
    for (std::size_t i = 0; i < machines; ++i) {
      if (cluster.running(i) && cluster.has_file(i, digest)) members.insert(i);
    }
    return members;
  }
  bool eventually(const std::function<bool()>& done) {
    for (const io::Duration end = world.now() + limit; !done() && world.now() < end;) {
      world.run_for(std::chrono::milliseconds(500));
    }
    return done();
  }
  bool balances() {
    const auto is_placed = [this](const oci::Digest& digest) { return stored_on(digest) == assigned(digest); };
    return eventually([&] { return std::ranges::all_of(pushed, is_placed); });
  }
  // Extends `content` until the current layout assigns it to exactly these members.
  std::string content_for(const Indexes& members, std::string content = "content") {
    while (assigned(sha256(content)) != members) content += "+";
    return content;
  }

  std::vector<std::string> zones{machines};
  io::Duration repair_delay{};
  std::vector<oci::Digest> pushed;
  World world{{.seed = 5, .order = Order::between_executors}};
  SimExecutor clients{world, "clients"};
  SimCluster cluster{world, {.nodes = machines}};
};

TEST_F(PlacedReplicas, JoinMovesOnlyTheShareOfTheNewMember) {
  start(4);
  push_many(0, 40);
  ASSERT_TRUE(balances());
  const auto fetched_by_old_members = [this] {
    std::uint64_t blobs = 0;
    for (std::size_t i = 0; i < 4; ++i) blobs += cluster.node(i)->status().fetched_blobs;
    return blobs;
  };
  const std::uint64_t before = fetched_by_old_members();
  cluster.start(4);
  ASSERT_TRUE(cluster.wait_until_joined(limit));
  ASSERT_TRUE(balances());
  EXPECT_EQ(fetched_by_old_members(), before);
  const auto share = std::ranges::count_if(pushed, [this](const auto& digest) { return assigned(digest).contains(4); });
  EXPECT_GT(share, 0);
  EXPECT_EQ(cluster.node(4)->status().repair.backfilled_blobs, static_cast<std::uint64_t>(share));
}

TEST_F(PlacedReplicas, ReplicasFollowTheirNumberUpAndDown) {
  start(4);
  push_many(1, 10);
  for (const std::uint64_t replicas : {catalog::all_replicas, std::uint64_t{2}, std::uint64_t{3}}) {
    set_replicas(replicas);
    ASSERT_TRUE(eventually([&] { return layout().replicas == replicas; }));
    ASSERT_TRUE(balances()) << replicas;
    EXPECT_EQ(stored_on(pushed.front()).size(), replicas == catalog::all_replicas ? 4 : replicas);
  }
}

TEST_F(PlacedReplicas, PushNeedsASecondZone) {
  zones = {"a", "a", "a", "b", ""};
  start(4);
  ASSERT_TRUE(push(0, "first"));
  EXPECT_TRUE(stored_on(sha256("first")).contains(3));
  cluster.kill(3, Loss::nothing);
  EXPECT_FALSE(push(0, "second"));
}

TEST_F(PlacedReplicas, OneSubstituteStaysForAFullMemberAndOtherSurplusIsDropped) {
  start(5);
  fill_disk(2);
  for (const char* prefix : {"a", "b", "c", "d", "e", "f"}) ASSERT_TRUE(push(0, content_for({1, 2}, prefix)));
  const auto is_substituted = [this](const oci::Digest& digest) {
    return stored_on(digest) == assigned(digest, {cluster.id(2).value()});
  };
  EXPECT_TRUE(eventually([&] { return std::ranges::all_of(pushed, is_substituted); }));
  world.run_for(std::chrono::seconds(40));
  EXPECT_TRUE(std::ranges::all_of(pushed, is_substituted));
  EXPECT_TRUE(std::ranges::any_of(pushed, [this](const auto& digest) { return !stored_on(digest).contains(0); }));
  cluster.disk(2).set_capacity(std::nullopt);
  EXPECT_TRUE(balances());
}

TEST_F(PlacedReplicas, CorruptReplicasAreRepairedBeforeTheIntactOneIsDropped) {
  start(3);
  const std::string content = content_for({1, 2});
  set_replicas(catalog::all_replicas);
  ASSERT_TRUE(push(0, content));
  ASSERT_TRUE(eventually([&] { return stored_on(sha256(content)).size() == 3; }));
  for (const std::size_t i : {1U, 2U}) {
    cluster.stop(i);
    cluster.disk(i).flip(SimCluster::file_of(sha256(content)), 0);
    cluster.start(i);
    ASSERT_TRUE(cluster.wait_until_joined(limit));
  }
  set_replicas(2);
  ASSERT_TRUE(eventually([&] { return stored_on(sha256(content)) == Indexes{1, 2}; }));
  for (const std::size_t i : {1U, 2U}) {
    EXPECT_EQ(cluster.node(i)->status().corrupt_blobs, 1U);
    EXPECT_TRUE(run(world, cluster.executor(i), cluster.node(i)->scrub(nullptr, 0))->corrupt.empty());
  }
}

TEST_F(PlacedReplicas, FullMemberTakesPushesButNoReplicas) {
  start(5);
  set_replicas(3);
  fill_disk(1);
  push_many(0, 8);
  push_many(1, 8);
  const auto has_three = [this](const oci::Digest& digest) { return stored_on(digest).size() >= 3; };
  ASSERT_TRUE(eventually([&] { return std::ranges::all_of(pushed, has_three); }));
  EXPECT_TRUE(std::ranges::any_of(pushed, [this](const auto& digest) { return assigned(digest).contains(1); }));
  for (const oci::Digest& digest : pushed) EXPECT_FALSE(stored_on(digest).contains(1));
  cluster.disk(1).set_capacity(std::nullopt);
  EXPECT_TRUE(balances());
}

TEST_F(PlacedReplicas, OthersTakeOverFromAMemberThatStaysDownUntilItReturns) {
  repair_delay = std::chrono::seconds(20);
  start(4);
  push_many(0, 12);
  ASSERT_TRUE(balances());
  cluster.kill(3, Loss::unsynced);
  world.run_for(repair_delay / 2);
  EXPECT_EQ(layout().members.size(), 4U);
  ASSERT_TRUE(eventually([this] { return layout().members.size() == 3; }));
  EXPECT_TRUE(balances());
  cluster.start(3);
  ASSERT_TRUE(cluster.wait_until_joined(limit));
  EXPECT_TRUE(balances());
  EXPECT_EQ(cluster.node(3)->status().repair.backfilled_blobs, 0U) << "it still had its share";
}

}  // namespace
}  // namespace hansa::sim::placement_test
