// Limits log lines about a frequent event. The first event is logged immediately, and later ones at most once per
// interval. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>

#include "base/io/time.h"

namespace hansa::io {

inline constexpr Duration default_log_interval = std::chrono::minutes(1);

class LogRateLimiter {
 public:
  explicit LogRateLimiter(Duration interval = default_log_interval) : interval_(interval) {}

  // Counts an event. If it should be logged, returns the number of events since the last log line, including this one.
  std::optional<std::uint64_t> count(BootTime now) {
    ++unlogged_;
    if (last_logged_ && now - *last_logged_ < interval_) return std::nullopt;
    last_logged_ = now;
    const std::uint64_t events = unlogged_;
    unlogged_ = 0;
    return events;
  }

 private:
  Duration interval_;
  std::optional<BootTime> last_logged_;
  std::uint64_t unlogged_ = 0;
};

}  // namespace hansa::io
