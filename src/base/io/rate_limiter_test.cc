#include "base/io/rate_limiter.h"

#include <gtest/gtest.h>

namespace hansa::io::rate_limiter_test {
namespace {

using namespace std::chrono_literals;

constexpr MonotonicTime start{1h};

TEST(RateLimiter, EnforcesRate) {
  RateLimiter limiter(1000);
  MonotonicTime now = start;
  for (int i = 0; i < 100; ++i) now = now + limiter.take(100, now);
  EXPECT_GE(now - start, 9900ms);
  EXPECT_LE(now - start, 10s);
}

TEST(RateLimiter, UnusedBandwidthCarriesOverOnlyBriefly) {
  RateLimiter limiter(1000);
  limiter.take(1000, start);
  EXPECT_EQ(limiter.take(100, start + 1h), 0ns);
  EXPECT_EQ(limiter.take(100, start + 1h), 100ms);
}

TEST(RateLimiter, ZeroRateNeverDelays) {
  RateLimiter limiter(0);
  EXPECT_EQ(limiter.take(1ULL << 40, start), 0ns);
}

}  // namespace
}  // namespace hansa::io::rate_limiter_test
