#include "base/io/rate_limiter.h"

#include <gtest/gtest.h>

namespace hansa::io::log_rate_limiter_test {
namespace {

TEST(LogRateLimiter, LogsFirstEventImmediatelyAndBatchesTheRest) {
  LogRateLimiter limiter(10s);
  const auto at = [](Duration since) { return BootTime{since}; };
  EXPECT_EQ(limiter.count(at(5s)), 1U);
  EXPECT_EQ(limiter.count(at(5s)), std::nullopt);
  EXPECT_EQ(limiter.count(at(14s)), std::nullopt);
  EXPECT_EQ(limiter.count(at(15s)), 3U);
  EXPECT_EQ(limiter.count(at(16s)), std::nullopt);
  EXPECT_EQ(limiter.count(at(60s)), 2U);
}

}  // namespace
}  // namespace hansa::io::log_rate_limiter_test
