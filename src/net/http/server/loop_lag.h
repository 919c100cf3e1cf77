// LoopLag decides from the delays of a periodic timer whether an event loop is short of CPU time, as under a CPU quota
// or on an overloaded machine. One late tick is not enough, because a hypervisor causes those too. Not thread-safe.
#pragma once

#include <algorithm>

#include "base/io/clock.h"

namespace hansa::http {

class LoopLag {
 public:
  void add_tick(io::Duration late_by) { sum_ += std::clamp(late_by, {}, max_counted_delay) - sum_ / remembered_ticks; }
  bool is_short_of_cpu() const { return sum_ >= remembered_ticks * min_average_delay; }

 private:
  static constexpr int remembered_ticks = 16;  // The average is exponential, with about four seconds of memory.
  static constexpr io::Duration min_average_delay = std::chrono::milliseconds(5);
  static constexpr io::Duration max_counted_delay = std::chrono::milliseconds(35);

  io::Duration sum_{};
};

}  // namespace hansa::http
