// A bandwidth limit shared by several transfers, a ByteSource that obeys such a limit, and a limit on repeated log
// lines.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "base/io/byte_source.h"
#include "base/io/clock.h"
#include "base/io/wait.h"
#include "base/mutex.h"

namespace hansa::io {

// Performs no I/O and reads no clock. Thread-safe.
class RateLimiter {
 public:
  explicit RateLimiter(std::uint64_t bytes_per_second) : rate_(bytes_per_second) {}  // A rate of 0 disables the limit.

  // Accounts for `bytes` that were transferred and returns how long to wait before the next read. At most 100 ms of
  // unused bandwidth carries over.
  Duration take(std::uint64_t bytes, MonotonicTime now);

 private:
  const std::uint64_t rate_;
  Mutex mutex_;
  MonotonicTime free_at_ HANSA_GUARDED_BY(mutex_);
};

// Calls `delay` with the size of each read, and waits for the returned duration before the next read.
class RateLimitedSource final : public ByteSource {
 public:
  using DelayFunction = std::function<Duration(std::size_t bytes)>;
  RateLimitedSource(std::shared_ptr<ByteSource> source, DelayFunction delay)
      : source_(std::move(source)), delay_(std::move(delay)) {}
  Task<Result<std::size_t>> read(Bytes out) override;

 private:
  std::shared_ptr<ByteSource> source_;
  DelayFunction delay_;
  Duration wait_{};
};

// Limits log lines about a frequent event. The first event is logged immediately, and later ones at most once per
// interval. Not thread-safe.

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
