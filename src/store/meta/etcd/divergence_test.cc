// Tests for an etcd whose members all respond although their data differs.
#include <gmock/gmock.h>

#include "store/meta/etcd/testing/store_fixture.h"

namespace hansa::meta::etcd::testing::divergence_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class DivergenceTest : public EtcdStoreTest {
 protected:
  DivergenceTest() {
    channels_ = [this](const ChannelSettings& settings) {
      sim::EtcdModel& etcd = settings.endpoint == "other" ? other_ : settings.endpoint == "third" ? third_ : etcd_;
      return etcd.channels()(settings);
    };
  }
  void TearDown() override { stop(); }

  // Commits to one history only.
  void commit_to(sim::EtcdModel& etcd, const std::string& value, int commits) {
    auto channel = etcd.channels()(endpoint("one")).value();
    for (int i = 0; i < commits; ++i) {
      TxnRequest request;
      request.success.push_back({TxnOperation::Kind::put, "hansa/a", value, 0});
      request.success.push_back({TxnOperation::Kind::put, "hansa/writer/" + value, "{}", 0});
      request.success.push_back({TxnOperation::Kind::put, "hansa/head", head_value(value, 2), 0});
      ASSERT_TRUE(run(channel->txn(std::move(request), 1s))->succeeded);
    }
  }

  sim::EtcdModel other_{world_};
  sim::EtcdModel third_{world_};
};

// The parameter is the number of commits of the minority. The majority has two.
class DivergenceAtStartTest : public DivergenceTest, public ::testing::WithParamInterface<int> {
 protected:
  DivergenceAtStartTest() {
    commit_to(etcd_, "majority", 2);
    commit_to(other_, "minority", GetParam());
  }
};
INSTANTIATE_TEST_SUITE_P(BehindLevelAndAhead, DivergenceAtStartTest, ::testing::Values(1, 2, 3));

TEST_P(DivergenceAtStartTest, AMemberLeavesTheMinorityBeforeItIsReady) {
  endpoints_ = {endpoint("other"), endpoint("one"), endpoint("two")};
  start();
  EXPECT_EQ(get("a"), "majority");
  EXPECT_EQ(store_->health().alarm, "rewound");
  EXPECT_THAT(store_->health().diverged, ElementsAre("other"));
}

TEST_P(DivergenceAtStartTest, AMemberOfTheMajorityRaisesTheAlarmAndNeverFailsOverToTheMinority) {
  endpoints_ = {endpoint("one"), endpoint("other"), endpoint("two")};
  start();
  EXPECT_EQ(store_->health().alarm, "rewound");
  etcd_.set_available(false);
  const auto outcome = put("b", "lost");
  EXPECT_FALSE(outcome && outcome->status == CommitStatus::committed);
  world_.run_for(10s);
  EXPECT_FALSE(other_.state().keys.contains("hansa/b"));
  EXPECT_FALSE(run(store_->barrier()));
}

TEST_P(DivergenceAtStartTest, ATieRaisesTheAlarmAndBlamesNoEndpoint) {
  endpoints_ = {endpoint("one"), endpoint("other")};
  start();
  EXPECT_EQ(store_->health().alarm, "rewound");
  EXPECT_THAT(store_->health().diverged, IsEmpty());
}

TEST_P(DivergenceAtStartTest, AMemberAsksAgainIfOnlyItsOwnEndpointResponds) {
  endpoints_ = {endpoint("other"), endpoint("one"), endpoint("two")};
  etcd_.set_available(false);
  open();
  world_.run_for(500ms);
  etcd_.set_available(true);
  ASSERT_TRUE(run(store_->ready()));
  EXPECT_EQ(get("a"), "majority");
}

TEST_P(DivergenceAtStartTest, ThreeHistoriesRaiseTheAlarmAndTheMemberStaysWithOne) {
  commit_to(third_, "third", 2);
  endpoints_ = {endpoint("other"), endpoint("one"), endpoint("third")};
  start();
  const std::string chosen = get("a");
  for (int i = 0; i < 5; ++i) {
    world_.run_for(1s);
    EXPECT_EQ(get("a"), chosen);
  }
  EXPECT_EQ(store_->health().alarm, "rewound");
}

TEST_F(DivergenceTest, ADifferenceIsFoundBehindEqualHeads) {
  commit_to(etcd_, "majority", 1);
  commit_to(other_, "minority", 1);
  for (sim::EtcdModel* etcd : {&etcd_, &other_}) commit_to(*etcd, "both", 1);
  endpoints_ = {endpoint("other"), endpoint("one"), endpoint("two")};
  start();
  world_.run_for(60s);
  EXPECT_EQ(store_->health().alarm, "rewound");
  EXPECT_THAT(store_->health().diverged, ElementsAre("other"));
}

TEST_F(DivergenceTest, AnAlarmOfAnotherMemberStartsAComparison) {
  endpoints_ = {endpoint("one"), endpoint("two"), endpoint("other")};
  start();
  committed("alarm/rewound", "{}");
  world_.run_for(1s);
  EXPECT_THAT(store_->health().diverged, ElementsAre("other"));
}

TEST_F(DivergenceTest, TheAlarmOfARunningMemberReturnsUntilTheEndpointIsReplaced) {
  endpoints_ = {endpoint("one"), endpoint("two"), endpoint("other")};
  start();
  EXPECT_EQ(store_->health().alarm, "");
  committed("a", "majority");
  world_.run_for(35s);
  EXPECT_EQ(store_->health().alarm, "rewound");
  static_cast<void>(run(store_->clear_alarm()).has_value());
  world_.run_for(2s);
  EXPECT_EQ(store_->health().alarm, "rewound");
  store_->set_endpoints({endpoint("one"), endpoint("two"), endpoint("three")});
  world_.run_for(2s);
  EXPECT_TRUE(run(store_->clear_alarm()));
  world_.run_for(60s);
  EXPECT_EQ(store_->health().alarm, "");
  EXPECT_THAT(store_->health().diverged, IsEmpty());
}

}  // namespace
}  // namespace hansa::meta::etcd::testing::divergence_test
