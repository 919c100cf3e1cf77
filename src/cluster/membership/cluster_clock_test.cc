#include "cluster/membership/cluster_clock.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace hansa::cluster::cluster_clock_test {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

struct ClusterClockTest : ::testing::Test, io::Clock {
  io::WallTime wall() const override { return true_time() + error; }
  io::MonotonicTime monotonic() const override { return {uptime}; }
  io::BootTime boot() const override { return {uptime}; }
  io::WallTime true_time() const { return io::WallTime(500'000h) + uptime; }
  void hear(const char* peer, io::Duration peer_error, io::Duration round_trip = {}) {
    clock.record(io::NodeId(peer), true_time() + peer_error, {uptime - round_trip});
    clock.update(io::NodeId("self"), [](const io::NodeId&) { return true; });
  }

  io::Duration uptime = 1h;
  io::Duration error{};
  ClusterClock clock{*this};
};

TEST_F(ClusterClockTest, AMemberKeepsTheTimeOfTheMajorityThroughAJumpAndItsCorrection) {
  hear("a", 0s);
  hear("b", 0s);
  error = -200s;
  EXPECT_TRUE(clock.wall() == true_time());
  hear("a", 0s);
  EXPECT_TRUE(clock.wall() == true_time());
  EXPECT_THAT(clock_problems(clock.verdict()), ElementsAre(HasSubstr("member self is 200 s behind the majority")));
  error = 1s;
  hear("a", 0s);
  EXPECT_TRUE(clock.wall() == wall());
  EXPECT_THAT(clock_problems(clock.verdict()), ElementsAre());
}

TEST_F(ClusterClockTest, WithoutAMajorityNoMemberFollowsAnotherAndTheSkewIsLimited) {
  hear("a", 660s);
  EXPECT_TRUE(clock.wall() == true_time());
  EXPECT_TRUE(clock.max_skew() == 660s);
  EXPECT_THAT(clock_problems(clock.verdict()), ElementsAre(HasSubstr("no majority")));
  hear("a", -2 * max_tolerated_skew);
  EXPECT_TRUE(clock.max_skew() == max_tolerated_skew);
  hear("b", 0s);
  EXPECT_TRUE(clock.max_skew() == 0s);
}

TEST_F(ClusterClockTest, SlowAndOldMeasurementsDoNotCount) {
  hear("a", 660s);
  uptime += max_clock_sample_age + 1s;
  hear("b", 660s, max_clock_round_trip + 1s);
  EXPECT_THAT(clock_problems(clock.verdict()), ElementsAre());
}

}  // namespace
}  // namespace hansa::cluster::cluster_clock_test
