#include "base/io/rate_limiter.h"

#include <algorithm>

namespace hansa::io {

Duration RateLimiter::take(std::uint64_t bytes, MonotonicTime now) {
  constexpr Duration credit = std::chrono::milliseconds(100);
  if (rate_ == 0) return Duration::zero();
  const auto cost = std::chrono::duration_cast<Duration>(
      std::chrono::duration<double>(static_cast<double>(bytes) / static_cast<double>(rate_)));
  const MutexLock guard(mutex_);
  const MonotonicTime from = std::max(free_at_, now + -credit);
  free_at_ = from + cost;
  return std::max(free_at_ - now, Duration::zero());
}

Task<Result<std::size_t>> RateLimitedSource::read(Bytes out) {
  if (wait_ > Duration::zero()) HANSA_CO_RETURN_IF_ERROR(co_await sleep_for(wait_));
  HANSA_CO_TRY(const std::size_t got, co_await source_->read(out));
  wait_ = delay_(got);
  co_return got;
}

}  // namespace hansa::io
