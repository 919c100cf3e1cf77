#include "net/upstream/remote/health.h"

#include <algorithm>
#include <utility>

namespace hansa::upstream::remote {

Health::State Health::admit(io::MonotonicTime now) {
  const MutexLock lock(mutex_);
  if (failed_calls_ < max_failed_calls) return State::up;
  if (now < next_probe_) return State::down;
  next_probe_ = now + avoidance_;
  return State::probe;
}

std::string Health::last_error() {
  const MutexLock lock(mutex_);
  return last_error_;
}

bool Health::record_answer(io::MonotonicTime now) {
  const MutexLock lock(mutex_);
  last_answer_ = now;
  return std::exchange(failed_calls_, 0) == max_failed_calls;
}

bool Health::record_failure(std::string error, bool unreachable, io::Duration took, io::MonotonicTime now) {
  const MutexLock lock(mutex_);
  const bool was_up = failed_calls_ < max_failed_calls;
  // A server that answered other requests in the meantime is only slow with this one.
  const bool silent = unreachable && now - last_answer_ >= took;
  failed_calls_ = silent || !was_up ? max_failed_calls : failed_calls_ + 1;
  avoidance_ = std::clamp(took * avoidance_factor, min_avoidance, max_avoidance);
  next_probe_ = now + avoidance_;
  last_error_ = std::move(error);
  return was_up && failed_calls_ == max_failed_calls;
}

}  // namespace hansa::upstream::remote
