// RateLimiter: so many bytes a second for all who share it, and a source that keeps to it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "io/byte_source.h"
#include "io/time.h"
#include "io/wait.h"
#include "base/mutex.h"

namespace hansa::io {

// Thread-safe. Without I/O and without a clock of its own.
class RateLimiter {
 public:
  explicit RateLimiter(std::uint64_t bytes_per_second) : rate_(bytes_per_second) {}  // 0: no limit

  // `bytes` have come: how long to wait before the next ones are asked for. What was not used lately is given later,
  // for at most a tenth of a second.
  Duration take(std::uint64_t bytes, MonotonicTime now);

 private:
  const std::uint64_t rate_;
  Mutex mutex_;
  MonotonicTime free_at_;
};

// Asks `held` after each read how long to wait before the next one.
class RateLimitedSource final : public ByteSource {
 public:
  using Held = std::function<Duration(std::size_t bytes)>;
  RateLimitedSource(std::shared_ptr<ByteSource> source, Held held)
      : source_(std::move(source)), held_(std::move(held)) {}
  Task<Result<std::size_t>> read(Bytes out) override;

 private:
  std::shared_ptr<ByteSource> source_;
  Held held_;
  Duration wait_{};
};

}  // namespace hansa::io
