#include "net/http/server/loop_lag.h"

#include <gtest/gtest.h>

namespace hansa::http::loop_lag_test {
namespace {

using namespace std::chrono_literals;

TEST(LoopLag, OnlyRepeatedDelaysAreAShortageAndItEndsWithThem) {
  LoopLag lag;
  for (int tick = 0; tick < 100; ++tick) lag.add_tick(1ms);
  lag.add_tick(5s);
  EXPECT_FALSE(lag.is_short_of_cpu());
  for (int tick = 0; tick < 20; ++tick) lag.add_tick(tick % 3 == 0 ? 40ms : 0ms);
  EXPECT_TRUE(lag.is_short_of_cpu());
  for (int tick = 0; tick < 20; ++tick) lag.add_tick(0ms);
  EXPECT_FALSE(lag.is_short_of_cpu());
}

}  // namespace
}  // namespace hansa::http::loop_lag_test
