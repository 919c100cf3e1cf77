// Tests a store on an etcd that is slow, in virtual time.
#include "store/meta/etcd/latency_monitor.h"

#include <gtest/gtest.h>

#include "sim/ports/clock.h"
#include "sim/ports/disk.h"
#include "sim/ports/etcd_model.h"
#include "store/meta/etcd/store.h"

namespace hansa::meta::etcd::testing::latency_monitor_test {
namespace {

using namespace std::chrono_literals;

class SlowEtcdTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(disk_.make_directories("/data"));
    for (const char* name : {"one", "two", "three"}) options_.endpoints.emplace_back().endpoint = name;
    options_.view.path = "/data/view.db";
    options_.own_thread = false;
    options_.disks_frozen = [this]() -> io::Task<bool> { co_return frozen_; };
    store_ = Store::open(disk_, clock_, random_, log_, executor_, etcd_.channels(), options_, {}).value();
    ASSERT_TRUE(sim::run(world_, executor_, store_->ready()));
  }
  void TearDown() override { sim::run(world_, executor_, store_->close()); }

  void slow_down() {
    etcd_.commit_time = 4s;
    EXPECT_FALSE(commits());
    world_.run_for(10s);
  }
  bool commits() {
    Commit put{.operation = random_.hex(8), .compares = {}, .puts = {{"key", "value"}}, .deletes = {}};
    const auto done = sim::run(world_, executor_, store_->commit(std::move(put)));
    return done && done->status == CommitStatus::committed;
  }
  bool passes_barrier() { return sim::run(world_, executor_, store_->barrier()).has_value(); }

  sim::World world_{{.seed = 4}};
  sim::SimExecutor executor_{world_, "node"};
  sim::SimClock clock_{world_, "node"};
  sim::SimDisk disk_{world_, "node"};
  sim::SimRandom random_{4};
  NullLogger log_;
  sim::EtcdModel etcd_{world_};
  bool frozen_ = false;
  StoreOptions options_;
  std::unique_ptr<Store> store_;
};

TEST_F(SlowEtcdTest, DeadlinesAndLeasesFollowTheLatencyUpToTheCeiling) {
  const auto lease = sim::run(world_, executor_, store_->lease(2s)).value();
  slow_down();
  EXPECT_TRUE(commits());
  EXPECT_TRUE(store_->health().reachable);
  EXPECT_GE(store_->health().slow_commit, 1s);
  EXPECT_EQ(store_->stretched(30s), io::max_stretched_deadline);
  EXPECT_TRUE(lease->is_outdated());
  etcd_.commit_time = {};
  world_.run_for(10s);
  EXPECT_EQ(store_->stretched(2s), 2s);
  EXPECT_FALSE(lease->is_outdated());
}

TEST_F(SlowEtcdTest, CommitsThatOutlastTheFirstMeasurementAreNoOutage) {
  etcd_.commit_time = max_wait_for_latency + 2s;
  EXPECT_FALSE(commits());
  for (int second = 0; second < 30; ++second) {
    world_.run_for(1s);
    EXPECT_TRUE(store_->health().reachable) << second;
  }
  EXPECT_TRUE(commits());
}

TEST(SustainedLatency, IgnoresTheCommitsThatLostPackets) {
  EXPECT_EQ(sustained_latency({1s, 1s, 2s, 1s}), 0s);
  EXPECT_EQ(sustained_latency({1s, 3s, 300ms, 2s, 1s, 1s}), 300ms);
  EXPECT_EQ(sustained_latency({2s, 4s, 3s}), 2s);
}

TEST_F(SlowEtcdTest, RepeatedGrantCreatesOneLease) {
  etcd_.commit_time = 4s;
  const auto lease = sim::run(world_, executor_, store_->lease(10s));
  EXPECT_TRUE(lease && (*lease)->alive());
  EXPECT_EQ(etcd_.save().leases.size(), 1U);
}

TEST_F(SlowEtcdTest, FollowersMayMissTheirLeaderForOneSlowFsync) {
  slow_down();
  etcd_.set_down_endpoints({"two", "three"});
  world_.run_for(2s);
  EXPECT_GT(store_->stretched(1s), 4s);
  world_.run_for(2s);
  EXPECT_EQ(store_->stretched(1s), 1s);
}

TEST_F(SlowEtcdTest, LostQuorumFailsABarrierWithinTheFixedDeadline) {
  slow_down();
  for (const auto& settings : options_.endpoints) etcd_.pause(settings.endpoint);
  const auto began = world_.now();
  EXPECT_FALSE(passes_barrier());
  EXPECT_LE(world_.now() - began, options_.barrier_deadline);
  EXPECT_EQ(store_->health().slow_commit, 0s);
}

TEST_F(SlowEtcdTest, FrozenDisksEndTheStretchingAlthoughTheVotersNameALeader) {
  slow_down();
  etcd_.commit_time = 1h;
  frozen_ = true;
  const auto began = world_.now();
  EXPECT_FALSE(commits());
  EXPECT_FALSE(passes_barrier());
  EXPECT_TRUE(store_->health().frozen);
  EXPECT_LE(world_.now() - began, frozen_after + 3 * attempt_deadline);
  world_.run_for(5min);
  EXPECT_TRUE(store_->health().frozen);
  etcd_.commit_time = {};
  frozen_ = false;
  world_.run_for(2s);
  EXPECT_TRUE(commits());
}

TEST_F(SlowEtcdTest, ReportOfFrozenDisksDoesNotCountWhileEtcdCommits) {
  etcd_.commit_time = 500ms;
  frozen_ = true;
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(commits());
}

TEST_F(SlowEtcdTest, FrozenEndpointStretchesNothing) {
  etcd_.pause("one");
  EXPECT_FALSE(commits());
  EXPECT_TRUE(commits());
  EXPECT_EQ(store_->stretched(2s), 2s);
}

TEST_F(SlowEtcdTest, FrozenEndpointOfASlowEtcdIsLeftEarly) {
  slow_down();
  etcd_.pause("two");  // The first late commit has left "one".
  const auto began = world_.now();
  EXPECT_FALSE(commits());
  EXPECT_LE(world_.now() - began, 3 * attempt_deadline);
  EXPECT_TRUE(commits());
}

TEST_F(SlowEtcdTest, CallsAndTheWatchUseASlowEndpointOnlyIfNoOtherWorks) {
  options_.endpoints.front().slow = true;
  store_->set_endpoints(options_.endpoints);
  world_.run_for(500ms);
  etcd_.pause("one");
  const auto began = world_.now();
  EXPECT_TRUE(commits());
  EXPECT_LT(world_.now() - began, 100ms);
  etcd_.heal();
  etcd_.set_down_endpoints({"two", "three"});
  world_.run_for(10s);
  EXPECT_TRUE(commits());
}

}  // namespace
}  // namespace hansa::meta::etcd::testing::latency_monitor_test
