// A daily period in UTC during which periodic garbage collection may start (storage.gcTimeWindow).
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "base/io/clock.h"

namespace hansa::maintenance {

// Both ends are times since midnight, and they differ. The window includes `start` and excludes `end`. It spans
// midnight if `end` is earlier than `start`.
struct TimeWindow {
  std::chrono::minutes start{};
  std::chrono::minutes end{};
  bool operator==(const TimeWindow&) const = default;
};

// Parses "HH:MM-HH:MM" on a 24-hour clock. As in zot, an hour may have one digit, and spaces may surround each time.
// Returns nullopt if `text` is malformed or both times are equal.
std::optional<TimeWindow> parse_time_window(std::string_view text);

// Returns "HH:MM-HH:MM".
std::string to_string(const TimeWindow& window);

// Returns the time from `now` until the window opens, or zero if it is open.
io::Duration time_until_open(const TimeWindow& window, io::WallTime now);

}  // namespace hansa::maintenance
