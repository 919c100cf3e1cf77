#include "cluster/speed/speed_rule.h"

#include <gtest/gtest.h>

#include "base/io/hedge.h"
#include "base/json.h"

namespace hansa::cluster::speed_rule_test {
namespace {

using namespace std::chrono_literals;

constexpr int never = 2000;

int rounds_to_change(SpeedTracker& tracker, io::Duration own, std::optional<io::Duration> others) {
  for (std::size_t i = 0; i < speed_samples; ++i) tracker.add(own);
  int rounds = 0;
  for (const bool before = tracker.is_slow(); tracker.is_slow() == before && rounds < never; ++rounds)
    tracker.judge(others);
  return rounds;
}

TEST(SpeedRule, SlowNeedsTheFloorTheFactorAndAnotherMember) {
  SpeedTracker tracker(50ms);
  EXPECT_EQ(rounds_to_change(tracker, 49ms, 1us), never);
  EXPECT_EQ(rounds_to_change(tracker, 2s, 500ms), never);
  EXPECT_EQ(rounds_to_change(tracker, 2s, std::nullopt), never);
  EXPECT_EQ(rounds_to_change(tracker, 100ms, 20ms), rounds_until_slow);
}

TEST(SpeedRule, RecoveryNeedsAMarginAndTakesLongerAfterARecentRelapse) {
  SpeedTracker tracker(50ms);
  for (const int factor : {1, 2, 4, 8, 16, 16}) {
    EXPECT_EQ(rounds_to_change(tracker, 50ms, 1ms), rounds_until_slow);
    EXPECT_EQ(rounds_to_change(tracker, 30ms, 1ms), never);
    EXPECT_EQ(rounds_to_change(tracker, 20ms, 1ms), factor * rounds_until_recovered);
  }
  EXPECT_EQ(rounds_to_change(tracker, 20ms, 1ms), never);
  EXPECT_EQ(rounds_to_change(tracker, 50ms, 1ms), rounds_until_slow);
  EXPECT_EQ(rounds_to_change(tracker, 20ms, 1ms), rounds_until_recovered);
}

TEST(SpeedRule, LastWorkingMemberIsNotAvoided) {
  io::PeerRecords::Map records{{io::NodeId("a"), {.slow = {{io::Resource::cpu, 1ms}}}},
                               {io::NodeId("b"), {.unready = true}}};
  keep_one_usable(records);
  EXPECT_FALSE(records.begin()->second.is_avoided());
}

TEST(SpeedRule, SlowMemberIsNotAvoidedWhileAllOthersAreSilent) {
  io::PeerRecords::Map records{{io::NodeId("a"), {.slow = {{io::Resource::cpu, 1ms}}}},
                               {io::NodeId("b"), {.state = io::PeerState::down}}};
  keep_one_usable(records);
  EXPECT_FALSE(records.begin()->second.is_avoided());
}

TEST(SpeedRule, ALinkIsBusyIfAProbeTakesMuchLongerThanItsBytesNeed) {
  EXPECT_TRUE(is_link_busy(300ms, 10ms));
  EXPECT_FALSE(is_link_busy(12ms, 1ms));     // A loaded link without a queue.
  EXPECT_FALSE(is_link_busy(300ms, 500ms));  // An idle node, whose link is thin or whose peer is busy.
  EXPECT_TRUE(decode_speed(encode_speed({.link_busy = true})).link_busy);
}

TEST(SpeedRule, AProbeCountsWithoutTheLagAndForNoLongerThanTheTrafficNeeds) {
  EXPECT_EQ(link_latency({.took = 300ms, .by_traffic = 900ms, .lag = 10ms}), 220ms);
  EXPECT_EQ(link_latency({.took = 900ms, .by_traffic = 200ms, .lag = 60ms}), 200ms);
  EXPECT_EQ(link_latency({.took = 300ms, .by_traffic = 21ms}), 21ms);
}

TEST(SpeedRule, AmongLoadedPeersOnlyAQuickProbeCounts) {
  EXPECT_EQ(link_latency({.took = 900ms, .by_traffic = 200ms, .peers_are_loaded = true}), std::nullopt);
  EXPECT_EQ(link_latency({.took = 900ms, .by_traffic = 21ms, .peers_are_loaded = true}), 21ms);
  EXPECT_EQ(link_latency({.took = 9ms, .by_traffic = 200ms, .peers_are_loaded = true}), 9ms);
}

TEST(SpeedRule, UnknownAndMalformedFiguresAreIgnored) {
  const auto report = decode_speed(parse_json(R"({"ms": {"cpu": 7, "link": -1, "gpu": 3}, "slow": 1})"));
  EXPECT_EQ(report.latencies, (io::Latencies{{io::Resource::cpu, 7ms}}));
  EXPECT_TRUE(report.slow.empty());
}

TEST(SpeedRule, SecondRequestsStayWithinTheirBudget) {
  io::HedgePolicy policy(1ms);
  int sent = 0;
  for (int i = 0; i <= 1000; ++i) {
    sent += policy.spend() ? 1 : 0;
    policy.observe(1s);
  }
  EXPECT_EQ(sent, io::max_hedge_burst + 1000 / io::requests_per_hedge);
  EXPECT_EQ(policy.delay(), 4s);
}

}  // namespace
}  // namespace hansa::cluster::speed_rule_test
