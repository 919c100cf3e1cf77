#include "registry/maintenance/gc/time_window.h"

#include <gtest/gtest.h>

namespace hansa::maintenance::time_window_test {
namespace {

io::Duration wait_for_window(std::string_view window, io::Duration time_of_day) {
  return time_until_open(parse_time_window(window).value(), io::WallTime(std::chrono::days(20'000) + time_of_day));
}

TEST(TimeWindow, IncludesItsStartAndExcludesItsEnd) {
  using namespace std::chrono_literals;
  EXPECT_EQ(wait_for_window("01:00-08:00", 1h - 1s), 1s);
  EXPECT_EQ(wait_for_window("01:00-08:00", 1h), 0s);
  EXPECT_EQ(wait_for_window("01:00-08:00", 8h - 1s), 0s);
  EXPECT_EQ(wait_for_window("01:00-08:00", 8h), 17h);
}

TEST(TimeWindow, MaySpanMidnight) {
  using namespace std::chrono_literals;
  EXPECT_EQ(wait_for_window("22:30-06:00", 23h), 0s);
  EXPECT_EQ(wait_for_window("22:30-06:00", 0h), 0s);
  EXPECT_EQ(wait_for_window("22:30-06:00", 6h), 16h + 30min);
  EXPECT_EQ(wait_for_window("22:30-00:00", 0h), 22h + 30min);
}

TEST(TimeWindow, IsFormattedCanonically) {
  EXPECT_EQ(to_string(parse_time_window(" 1:05 - 23:59 ").value()), "01:05-23:59");
}

}  // namespace
}  // namespace hansa::maintenance::time_window_test
