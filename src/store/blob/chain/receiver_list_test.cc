#include "store/blob/chain/receiver_list.h"

#include <gtest/gtest.h>

namespace hansa::chain::receiver_list_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t size = 1 * GiB;

class Tracker : public ::testing::Test {
 protected:
  // Returns the source of the node, or "origin".
  std::string report(const std::string& node, Report report = {}) {
    report.size = size;
    const std::string source = list.answer(node, std::move(report), now).value().source.value_or("none");
    return source == origin ? "origin" : source;
  }

  ReceiverList list;
  io::MonotonicTime now{1h};
};

TEST_F(Tracker, TheReaderOfAFailedNodeTakesItsPlace) {
  EXPECT_EQ(report("a"), "origin");
  EXPECT_EQ(report("b"), "a");
  EXPECT_EQ(report("c"), "b");
  EXPECT_EQ(report("d"), "c");
  EXPECT_EQ(report("c", {.received = 100, .failed = {"b"}}), "a");
  EXPECT_EQ(report("d", {.received = 90, .source = "c"}), "c");
}

TEST_F(Tracker, ANodeThatIsStoppingMovesToTheEnd) {
  for (const char* node : {"a", "b", "c"}) report(node);
  EXPECT_EQ(report("b", {.source = "a", .avoided = true}), "a");
  EXPECT_EQ(report("c", {.source = "b"}), "a");
  EXPECT_EQ(report("b", {.source = "a", .avoided = true}), "c");
}

TEST_F(Tracker, ANewTrackerWaitsForAllReportsBeforeItSendsANodeToTheOrigin) {
  EXPECT_EQ(report("c", {.received = 5, .source = "b", .idle_ms = 5000}), "b");
  EXPECT_EQ(report("b", {.received = 5, .source = "dead", .idle_ms = 5000}), "dead");
  now = now + (report_lifetime - 1ms);
  report("b", {.received = 5, .source = "dead", .idle_ms = 8000});
  now = now + 1ms;
  EXPECT_EQ(report("c", {.received = 5, .source = "b", .idle_ms = 8000}), "b");
  EXPECT_EQ(report("b", {.received = 5, .source = "dead", .idle_ms = 8000}), "origin");
}

TEST_F(Tracker, ACycleFromTwoListsIsBroken) {
  report("a", {.received = 5, .source = "b"});
  report("b", {.received = 5, .source = "a"});
  EXPECT_EQ(report("a", {.received = 5, .source = "b", .idle_ms = 2000}), "origin");
  EXPECT_EQ(report("b", {.received = 5, .source = "a", .idle_ms = 2000}), "a");
}

TEST_F(Tracker, OnlyTheSourceOfTheFirstVictimIsExcluded) {
  for (const char* node : {"a", "b", "c", "d"}) report(node);
  EXPECT_EQ(report("d", {.restarts = 1, .suspect = "c"}), "origin");
  EXPECT_EQ(report("c", {.restarts = 1, .suspect = "b"}), "d");
  EXPECT_FALSE(list.answer("d", {.complete = true, .restarts = 1, .suspect = "c"}, now)->suspect_is_culprit);
  EXPECT_TRUE(list.answer("c", {.complete = true, .restarts = 1, .suspect = "b"}, now)->suspect_is_culprit);
  for (const char* node : {"e", "f", "g"}) EXPECT_NE(report(node), "b");
}

TEST_F(Tracker, ReceiversBeyondTheLimitAreRefused) {
  for (std::size_t node = 0; node < max_receivers; ++node) report(std::to_string(node), {.complete = true});
  EXPECT_EQ(list.answer("late", {}, now).error().code, ErrorCode::too_many);
  EXPECT_TRUE(list.answer("0", {.source = "made up"}, now));
}

}  // namespace
}  // namespace hansa::chain::receiver_list_test
