#include "net/http/server/rate_limiter.h"

#include <gtest/gtest.h>

#include <string>

namespace hansa::http::rate_limiter_test {
namespace {

using std::chrono::milliseconds;

// Returns how many of 20 simultaneous requests pass.
int passing(RateLimiter& limiter, io::Duration time, Method method = Method::get, const std::string& path = "a",
            const std::string& client = "192.0.2.1") {
  Request request;
  request.method = method;
  request.segments = {path};
  request.connection.client = client;
  int count = 0;
  for (int i = 0; i < 20; ++i) count += limiter.admit(request, io::MonotonicTime() + std::chrono::hours(1) + time);
  return count;
}

TEST(RateLimiter, AllowsOneSecondsRequestsAtOnceAndThenTheRate) {
  RateLimiter limiter({.rate = 10});
  EXPECT_EQ(passing(limiter, milliseconds(0)), 10);
  EXPECT_EQ(passing(limiter, milliseconds(900)), 9);
  EXPECT_EQ(passing(limiter, milliseconds(1100)), 2);  // The counters were rotated in between.
  EXPECT_EQ(passing(limiter, std::chrono::minutes(1)), 10);
}

TEST(RateLimiter, CountsClientsAndPathsSeparatelyAndMethodsAlsoTogether) {
  RateLimiter limiter({.rate = 10, .methods = {{"GET", 3}}});
  EXPECT_EQ(passing(limiter, {}), 3);
  EXPECT_EQ(passing(limiter, {}, Method::put), 7);
  EXPECT_EQ(passing(limiter, {}, Method::get, "b"), 3);
  EXPECT_EQ(passing(limiter, {}, Method::get, "a", "2001:db8::1"), 3);
  EXPECT_EQ(passing(limiter, {}, Method::get, "a", "2001:db8::2"), 0);
}

TEST(RateLimiter, FullTableStillLimitsAndLocksNoClientOut) {
  RateLimiter limiter({.rate = 1});
  Request request;
  const auto now = io::MonotonicTime() + std::chrono::hours(1);
  for (std::size_t i = 0; i < max_rate_counters; ++i) {
    request.segments = {std::to_string(i)};
    ASSERT_TRUE(limiter.admit(request, now));
  }
  EXPECT_FALSE(limiter.admit(request, now));
  EXPECT_EQ(passing(limiter, {}), 1);
  EXPECT_EQ(passing(limiter, {}, Method::get, "b"), 0);
  EXPECT_EQ(passing(limiter, {}, Method::get, "a", "192.0.2.2"), 1);
}

}  // namespace
}  // namespace hansa::http::rate_limiter_test
