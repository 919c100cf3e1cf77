#include "cluster/managed_etcd/leadership.h"

#include <gtest/gtest.h>

namespace hansa::managed_etcd::leadership_test {
namespace {

class LeadershipTest : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const char* name : {"a", "b", "c"}) {
      cluster_.voters.push_back(
          {.id = cluster_.voters.size() + 1, .name = name, .client_url = name, .responding = true, .has_leader = true});
    }
    set("a", "a");
  }
  void set(const std::string& leader, const std::string& slow) {
    for (Voter& voter : cluster_.voters) {
      voter.leader = voter.name == leader;
      io::PeerRecord& record = records_[io::NodeId(voter.name)] = {};
      if (voter.name == slow) record.slow[io::Resource::disk_sync] = std::chrono::seconds(1);
    }
  }
  bool moves(const std::string& node, io::Duration at) {
    return movers_[node].next(cluster_, records_, node, {at}).has_value();
  }

  ClusterState cluster_;
  io::PeerRecords::Map records_;
  std::map<std::string, LeaderMover> movers_;
};

TEST_F(LeadershipTest, OnlyTheSuccessorAsksAndRepeatsAfterADelay) {
  EXPECT_FALSE(moves("a", {}));
  EXPECT_FALSE(moves("c", {}));
  EXPECT_TRUE(moves("b", {}));
  EXPECT_FALSE(moves("b", leader_move_retry_delay / 2));
  EXPECT_TRUE(moves("b", leader_move_retry_delay));
}

TEST_F(LeadershipTest, MoveByAnotherNodeDelaysTheNextOne) {
  EXPECT_FALSE(moves("a", {}));
  set("b", "a");
  EXPECT_FALSE(moves("a", {}));
  set("b", "b");
  EXPECT_FALSE(moves("a", min_leader_move_interval / 2));
  EXPECT_TRUE(moves("a", min_leader_move_interval));
}

TEST_F(LeadershipTest, SuccessorMustRespondAndHaveAKnownSpeed) {
  cluster_.voters[1].responding = false;
  EXPECT_EQ(successor_of_slow_leader(cluster_, records_), &cluster_.voters[2]);
  records_.erase(io::NodeId("c"));
  EXPECT_EQ(successor_of_slow_leader(cluster_, records_), nullptr);
}

TEST_F(LeadershipTest, SlowFollowerIsOnlyAvoided) {
  set("a", "c");
  EXPECT_EQ(successor_of_slow_leader(cluster_, records_), nullptr);
  EXPECT_EQ(slow_endpoints(cluster_, records_), std::vector<std::string>{"c"});
  cluster_.voters[0].responding = cluster_.voters[1].responding = false;
  EXPECT_TRUE(slow_endpoints(cluster_, records_).empty());
}

TEST_F(LeadershipTest, HighestTermDecidesWhoLeads) {
  cluster_.voters[1].leader = true;
  cluster_.voters[1].term = 1;
  drop_outdated_leaders(cluster_.voters);
  EXPECT_FALSE(cluster_.voters[0].leader);
  EXPECT_TRUE(cluster_.voters[1].leader);
}

}  // namespace
}  // namespace hansa::managed_etcd::leadership_test
