// VoterTimers measures, over consecutive polls, for how long each member of etcd has not responded or has stalled.
//
// Thread safety: not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/io/clock.h"
#include "cluster/managed_etcd/plan.h"

namespace hansa::managed_etcd {

// How long a voter may be down before it is replaced.
inline constexpr io::Duration repair_delay = std::chrono::minutes(10);
// How long a member may apply nothing while it differs from the leader. A voter that has committed entries which the
// others have lost never follows a leader again, but it may still answer status requests (H3).
inline constexpr io::Duration stall_delay = std::chrono::seconds(10);
// How long a voter may be unresponsive after a rollback before it gives up its data. This exceeds a normal start or
// defragmentation. A longer one costs a needless copy of the data, but loses nothing.
inline constexpr io::Duration stuck_delay = std::chrono::seconds(30);

class VoterTimers {
 public:
  // Takes the results of a poll. Marks stalled members as not responding, and sets the fields that depend on time.
  void update(std::vector<Voter>& voters, io::MonotonicTime now);
  // Forgets the past of a member, because its etcd starts again.
  void reset(std::uint64_t member) { timers_.erase(member); }

 private:
  struct Timer {
    std::uint64_t applied = 0;
    std::optional<io::MonotonicTime> stalled_since;
    std::optional<io::MonotonicTime> silent_since;
  };
  std::map<std::uint64_t, Timer> timers_;  // By member id.
  std::uint64_t largest_file_ = 0;         // In bytes, over all polls, because a busy voter may miss one.
};

}  // namespace hansa::managed_etcd
