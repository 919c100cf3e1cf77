// The types of time, and the interface through which all code reads it. Its methods are thread-safe and never fail. For
// timers, see Executor.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>

namespace hansa::io {

// Durations and three kinds of time point. They are distinct types, so mixing them does not compile.

using Duration = std::chrono::nanoseconds;
using namespace std::chrono_literals;

// Calendar time. It can jump in either direction, so no safety property depends on it (P10).
using WallTime = std::chrono::sys_time<Duration>;

// Records and messages keep durations in whole milliseconds, and times in milliseconds since 1970.
constexpr std::int64_t milliseconds_in(Duration duration) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}
constexpr std::int64_t unix_ms(WallTime time) {
  return milliseconds_in(time.time_since_epoch());
}

// Time since an arbitrary origin. It never decreases, and it stops while the machine is suspended.
struct MonotonicTime {
  Duration since_origin{};
  auto operator<=>(const MonotonicTime&) const = default;
  friend MonotonicTime operator+(MonotonicTime t, Duration d) { return {t.since_origin + d}; }
  friend Duration operator-(MonotonicTime a, MonotonicTime b) { return a.since_origin - b.since_origin; }
};

// Like MonotonicTime, but keeps advancing while the machine is suspended (CLOCK_BOOTTIME).
struct BootTime {
  Duration since_boot{};
  auto operator<=>(const BootTime&) const = default;
  friend Duration operator-(BootTime a, BootTime b) { return a.since_boot - b.since_boot; }
};

class Clock {
 public:
  virtual ~Clock() = default;
  virtual WallTime wall() const = 0;
  // Returns how far wall() is known to differ on another member of the cluster. It is zero while the members agree on
  // the time. Code that checks an expiry which another member has set allows for this difference.
  virtual Duration max_skew() const { return {}; }
  virtual MonotonicTime monotonic() const = 0;
  virtual BootTime boot() const = 0;
  // Blocks the thread for the given time, and returns how much later than that it ran again. A simulated clock does
  // not.
  virtual Duration oversleep(Duration /*time*/) const { return {}; }
};

}  // namespace hansa::io
