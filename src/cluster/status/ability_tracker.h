// AbilityTracker turns the outcomes of one kind of work into an AbilityState, and decides when to probe.
//
// It does no I/O. It counts running time, which the caller adds in small steps. A node that was paused thus does not
// take the timeouts that it sees afterwards for a fault.
//
// Thread safety: not thread-safe.
#pragma once

#include <optional>
#include <string>

#include "base/io/outcome_counter.h"
#include "cluster/status/condition.h"

namespace hansa::cluster {

inline constexpr io::Duration fault_after = std::chrono::seconds(3);    // Failures without a success become a fault.
inline constexpr io::Duration reprobe_after = std::chrono::seconds(1);  // The least time between two probes.
// Calls that are running while none has succeeded for this long cause a probe.
inline constexpr io::Duration stall_after = std::chrono::seconds(2);

struct ProbeSchedule {
  io::Duration interval{};                         // Between probes while nothing suggests a fault.
  io::Duration timeout = std::chrono::seconds(5);  // A probe that takes longer counts as failing.
  bool proved_by_start = false;                    // The start of the node takes the place of the first probe.
};

class AbilityTracker {
 public:
  AbilityTracker(ProbeSchedule schedule, io::MonotonicTime now);

  void set_schedule(ProbeSchedule schedule) { schedule_ = schedule; }
  // Adds running time. `outcomes` are those of the work that clients cause.
  void advance(io::Duration step, io::MonotonicTime now, const io::Outcomes& outcomes);
  // Returns true if a probe should begin. `suspected` adds a reason that the tracker cannot see.
  bool is_due(bool suspected) const;
  void begin_probe(io::MonotonicTime now);
  void end_probe(std::string error, io::MonotonicTime now);  // An empty error means success.
  io::Duration probe_age() const { return probe_began_ ? since_probe_ : io::Duration(); }  // 0 if no probe runs.
  AbilityState state(io::MonotonicTime now) const;

 private:
  struct Failure {
    io::MonotonicTime since;
    io::Duration lasted{};
    std::string error = {};
  };
  void fail(std::string error, io::MonotonicTime now);

  ProbeSchedule schedule_;
  bool probed_;
  io::MonotonicTime proved_at_;
  std::optional<io::MonotonicTime> probe_began_;  // Set while a probe runs.
  io::Duration since_probe_{};                    // Since the last probe began or ended.
  std::optional<Failure> failure_;
  io::Outcomes outcomes_;
  bool work_failed_ = false;  // Since the last probe began.
  io::Duration stalled_{};
};

}  // namespace hansa::cluster
