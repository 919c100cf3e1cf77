#include "cluster/managed_etcd/voter_timers.h"

#include <gtest/gtest.h>

namespace hansa::managed_etcd::voter_timers_test {
namespace {

using namespace std::chrono_literals;

class VoterTimersTest : public ::testing::Test {
 protected:
  // Polls three responding voters once a second. The first one leads, and the last one is observed.
  void poll(io::Duration span, std::uint64_t leader_step, std::uint64_t own_step) {
    for (const io::MonotonicTime end = now_ + span; now_ < end; now_ = now_ + 1s) {
      cluster_.voters = {voter(1, leader_ += leader_step), voter(2, leader_), voter(3, own_ += own_step)};
      timers_.update(cluster_.voters, now_);
    }
  }
  static Voter voter(std::uint64_t id, std::uint64_t applied) {
    return {.id = id,
            .name = "n" + std::to_string(id),
            .responding = true,
            .leader = id == 1,
            .applied = applied,
            .has_leader = true};
  }

  VoterTimers timers_;
  ClusterState cluster_;
  io::MonotonicTime now_;
  std::uint64_t leader_ = 100;
  std::uint64_t own_ = 100;
};

TEST_F(VoterTimersTest, ALearnerGetsTimeToReceiveALargeDatabase) {
  std::vector<Voter> voters{voter(1, 100), {.id = 2, .name = "", .learner = true}};
  voters[0].db_size = std::uint64_t{8} << 30U;
  timers_.update(voters, now_);
  timers_.update(voters, now_ + 25min);
  EXPECT_FALSE(voters[1].unresponsive_too_long);
  timers_.update(voters, now_ + 30min);
  EXPECT_TRUE(voters[1].unresponsive_too_long);
}

TEST_F(VoterTimersTest, OnlyASilentMemberBesideAQuorumAsksForARaftEntry) {
  poll(1s, 0, 0);
  cluster_.voters[2].peer_url = "own";
  EXPECT_FALSE(may_await_entry(cluster_, "own"));
  cluster_.voters[2].responding = false;
  EXPECT_TRUE(may_await_entry(cluster_, "own"));
  EXPECT_FALSE(may_await_entry(cluster_, "other"));
  cluster_.voters[1].responding = false;
  EXPECT_FALSE(may_await_entry(cluster_, "own"));
}

TEST_F(VoterTimersTest, IdleAndSlowVotersAreHealthy) {
  poll(3 * stall_delay, 0, 0);
  EXPECT_TRUE(degraded(cluster_).empty());
  poll(3 * stall_delay, 10, 1);
  EXPECT_TRUE(degraded(cluster_).empty());
}

TEST_F(VoterTimersTest, AVoterThatAnswersButAppliesNothingDoesNotCountForTheQuorum) {
  // The voter is behind a busy leader, or ahead of an idle one that has lost entries.
  for (const std::uint64_t step : {1U, 0U}) {
    own_ = leader_ + 5;
    poll(2 * stall_delay, step, 0);
    EXPECT_EQ(degraded(cluster_), std::vector<std::string>{"the etcd voter on n3 is not responding"});
    EXPECT_FALSE(may_stop(cluster_, "n2"));
    own_ = leader_;
    poll(1s, 0, 0);
    EXPECT_TRUE(degraded(cluster_).empty());
  }
}

TEST_F(VoterTimersTest, AStalledVoterGivesUpItsDataOnlyAfterARollbackAndBesideAQuorum) {
  cluster_.rewound = true;
  poll(stuck_delay, 1, 0);
  EXPECT_EQ(stuck_voter(cluster_, "n3"), nullptr) << "it is too early";
  poll(2 * stall_delay, 1, 0);
  EXPECT_NE(stuck_voter(cluster_, "n3"), nullptr);
  EXPECT_EQ(stuck_voter(cluster_, "n2"), nullptr);
  cluster_.voters[1].responding = false;
  EXPECT_EQ(stuck_voter(cluster_, "n3"), nullptr);
  cluster_.rewound = false;
  poll(2 * repair_delay, 1, 0);
  EXPECT_EQ(stuck_voter(cluster_, "n3"), nullptr);
}

}  // namespace
}  // namespace hansa::managed_etcd::voter_timers_test
