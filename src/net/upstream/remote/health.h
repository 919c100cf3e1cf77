// Health remembers for a short time that a URL is down. It performs no I/O and reads no clock.
//
// Thread safety: may be used from any thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "base/io/clock.h"
#include "base/mutex.h"

namespace hansa::upstream::remote {

class Health {
 public:
  // A URL is avoided for a multiple of the time that the failure took. A refused connection is thus tried again soon,
  // and a server that never answers delays few requests.
  static constexpr int avoidance_factor = 10;
  static constexpr io::Duration min_avoidance = std::chrono::seconds(1);
  static constexpr io::Duration max_avoidance = std::chrono::seconds(30);
  // A server that answers with errors may have trouble with one image only. It is down after this many failed calls.
  static constexpr int max_failed_calls = 3;

  enum class State : std::uint8_t {
    up,
    probe,  // The URL was down, and this caller is the one to try it again.
    down,
  };
  State admit(io::MonotonicTime now);
  std::string last_error();

  // These return true if the state has changed between up and down.
  bool record_answer(io::MonotonicTime now);
  bool record_failure(std::string error, bool unreachable, io::Duration took, io::MonotonicTime now);

 private:
  Mutex mutex_;
  int failed_calls_ HANSA_GUARDED_BY(mutex_) = 0;
  io::Duration avoidance_ HANSA_GUARDED_BY(mutex_){};
  io::MonotonicTime next_probe_ HANSA_GUARDED_BY(mutex_);
  io::MonotonicTime last_answer_ HANSA_GUARDED_BY(mutex_);
  std::string last_error_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::upstream::remote
