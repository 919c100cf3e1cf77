#include "base/io/backoff.h"

#include <gtest/gtest.h>

#include <set>

#include "sim/ports/random.h"

namespace hansa::io::backoff_test {
namespace {

TEST(Backoff, DoublesUpToTheLimitWithoutOverflow) {
  Backoff backoff(1s, 5s);
  for (const Duration expected : {1s, 2s, 4s, 5s, 5s}) EXPECT_EQ(backoff.next(), expected);
  backoff.reset();
  EXPECT_EQ(backoff.next(), 1s);
  EXPECT_EQ(doubled(1s, UINT64_MAX, Duration::max()), Duration::max());
  EXPECT_EQ(doubled(0s, UINT64_MAX, 1s), 0s);
  EXPECT_EQ(doubled(2s, 0, 1s), 1s);
}

TEST(Backoff, JitterShortensADelayByAtMostAQuarter) {
  sim::SimRandom random(1, "backoff");
  Backoff backoff(4s, 4s, &random);
  std::set<Duration> delays;
  for (int i = 0; i < 100; ++i) delays.insert(backoff.next());
  EXPECT_GT(delays.size(), 90U);
  EXPECT_GE(*delays.begin(), 3s);
  EXPECT_LE(*delays.rbegin(), 4s);
}

}  // namespace
}  // namespace hansa::io::backoff_test
