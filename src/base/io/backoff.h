// Delays that double after each failure, up to a limit. Jitter keeps nodes that fail together from retrying together
// (Brooker, "Exponential Backoff and Jitter", 2015).
//
// Thread safety: none for a Backoff. The functions keep no state.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/io/clock.h"
#include "base/io/random.h"

namespace hansa::io {

// Returns `first`, doubled `doublings` times, but at most `limit`. It does not overflow.
constexpr Duration doubled(Duration first, std::uint64_t doublings, Duration limit) {
  Duration delay = std::min(first, limit);
  for (; doublings > 0 && delay > Duration::zero() && delay < limit; --doublings)
    delay += std::min(delay, limit - delay);
  return delay;
}

// Returns a uniformly distributed delay below `bound`, or zero if `bound` is not positive.
inline Duration full_jitter(Duration bound, Random& random) {
  const auto nanoseconds = static_cast<std::uint64_t>(std::max(bound, Duration(1)).count());
  return Duration(static_cast<Duration::rep>(random.below(nanoseconds)));
}

class Backoff {
 public:
  // With `jitter`, each delay is shortened by up to a quarter.
  Backoff(Duration first, Duration limit, Random* jitter = nullptr) : first_(first), limit_(limit), jitter_(jitter) {}

  // Counts a failure and returns the delay after it.
  Duration next() {
    const Duration delay = doubled(first_, failures_++, limit_);
    return jitter_ == nullptr ? delay : delay - full_jitter(delay / 4, *jitter_);
  }
  void reset() { failures_ = 0; }

 private:
  Duration first_;
  Duration limit_;
  Random* jitter_;
  std::uint64_t failures_ = 0;
};

}  // namespace hansa::io
