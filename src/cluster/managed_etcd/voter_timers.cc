#include "cluster/managed_etcd/voter_timers.h"

#include <algorithm>

#include "cluster/managed_etcd/space_plan.h"

namespace hansa::managed_etcd {
namespace {

// Returns for how long `holds` has been true without interruption.
io::Duration measure(std::optional<io::MonotonicTime>& since, bool holds, io::MonotonicTime now) {
  since = holds ? std::optional(since.value_or(now)) : std::nullopt;
  return now - since.value_or(now);
}

}  // namespace

void VoterTimers::update(std::vector<Voter>& voters, io::MonotonicTime now) {
  const auto leader = std::ranges::find(voters, true, &Voter::leader);
  // A new member is silent until it has received and indexed the database. Removing it earlier would start that again.
  for (const Voter& voter : voters) largest_file_ = std::max(largest_file_, voter.db_size);
  const io::Duration max_silence = repair_delay + copy_allowance(largest_file_);
  std::map<std::uint64_t, Timer> next;
  for (Voter& voter : voters) {
    Timer& timer = next[voter.id] = timers_[voter.id];
    const bool differs =
        voter.responding && !voter.leader && leader != voters.end() && voter.applied != leader->applied;
    if (measure(timer.stalled_since, differs && voter.applied == timer.applied, now) > stall_delay) {
      voter.responding = false;
    }
    timer.applied = voter.applied;
    const io::Duration silent = measure(timer.silent_since, !voter.responding, now);
    voter.unresponsive_for_a_while = silent > stuck_delay;
    voter.unresponsive_too_long = silent > max_silence;
  }
  timers_ = std::move(next);
}

}  // namespace hansa::managed_etcd
