// LoadEstimate combines the load that one member reports with the bytes that this node has assigned to that member.
//
// A report lacks the redirected clients that are still on their way, and the node cannot tell which ones those are. So
// the node counts its own assignments, and uses each report only as bounds: the load is at least the reported one, and
// at most that plus the recent assignments. For example, after assignments of 100 MB in the last second, a report of
// 60 MB leaves the estimate at 100 MB, and one of 300 MB raises it. Adding both would count 60 MB twice, and would
// spread a burst unevenly, because the members take their samples at different times.
//
// The class performs no I/O and reads no clock. It is not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "base/io/clock.h"

namespace hansa::cluster {

// A report includes an assignment that is this much older: the client has connected, and the member has sampled it.
inline constexpr io::Duration client_arrival_time = std::chrono::seconds(1);

class LoadEstimate {
 public:
  std::uint64_t bytes() const { return estimate_; }

  // Takes a report that arrived at the time `at`. It may be repeated.
  void report(std::uint64_t reported, io::MonotonicTime at) {
    assigned_.erase(assigned_.begin(), assigned_.lower_bound(slot_of(at + -client_arrival_time)));
    std::uint64_t recent = 0;
    for (const auto& [slot, sum] : assigned_) recent += sum;
    estimate_ = std::clamp(estimate_, reported, reported + recent);
  }
  void assign(std::uint64_t count, io::MonotonicTime at) {
    assigned_[slot_of(at)] += count;
    estimate_ += count;
  }
  // Undoes assign() with the same arguments.
  void retract(std::uint64_t count, io::MonotonicTime at) {
    for (std::uint64_t* sum : {&assigned_[slot_of(at)], &estimate_}) *sum -= std::min(*sum, count);
  }

 private:
  // Slots of a tenth of a second keep the map small at any rate of requests.
  static std::int64_t slot_of(io::MonotonicTime time) { return time.since_origin / std::chrono::milliseconds(100); }

  std::uint64_t estimate_ = 0;
  std::map<std::int64_t, std::uint64_t> assigned_;  // By slot.
};

}  // namespace hansa::cluster
