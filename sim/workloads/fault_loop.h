// Helpers shared by the workloads: a client identity, process faults and the fault-injection loop.
#pragma once

#include <utility>

#include "base/io/scope.h"
#include "registry/auth/access.h"
#include "sim/ports/clock.h"
#include "sim/ports/random.h"
#include "sim/ports/world.h"

namespace hansa::sim {

// Returns the access rights of a client that may do everything.
inline auth::Access client() {
  return {auth::Identity{.user = "client", .groups = {}}, auth::allow_everything()};
}

// Returns a random clock drift in parts per million, of up to `most` in either direction.
inline std::int64_t draw_drift(SimRandom& random, std::int64_t most = 200'000) {
  return static_cast<std::int64_t>(random.below(2 * static_cast<std::uint64_t>(most))) - most;
}

// Randomly schedules a pause of up to `longest` between two events of a process, and randomly suspends its machine so
// that its clocks diverge.
inline void inject_process_faults(SimExecutor& executor, SimClock& clock, SimRandom& random, io::Duration longest) {
  constexpr std::uint64_t max_events = 400;  // Before the pause starts.
  constexpr std::uint64_t longest_sleep_s = 4 * 3600;
  if (random.one_in(8)) {
    const io::Duration duration(random.below(static_cast<std::uint64_t>(longest.count())));
    executor.pause_after(random.between(1, max_events), duration);
  }
  if (random.one_in(12)) clock.suspend(std::chrono::seconds(random.below(longest_sleep_s)));
}

// Runs the world until all tasks in `scope` have finished, and calls `inject_faults()` at random intervals.
template <class InjectFaults>
void run_with_faults(World& world, const io::TaskScope& scope, SimRandom& random, InjectFaults inject_faults) {
  constexpr std::uint64_t min_interval_ms = 50;
  constexpr std::uint64_t interval_jitter_ms = 1500;  // Random extra time.
  const auto finished = [&scope] { return scope.running() == 0; };
  while (!world.run_until(finished, std::chrono::milliseconds(min_interval_ms + random.below(interval_jitter_ms))))
    inject_faults();
}

}  // namespace hansa::sim
