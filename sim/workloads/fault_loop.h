// What workloads on a cluster have in common: who asks, and the loop that disturbs the members until all have done so.
#pragma once

#include <utility>

#include "auth/access.h"
#include "io/scope.h"
#include "sim/ports/clock.h"
#include "sim/ports/random.h"
#include "sim/ports/world.h"

namespace hansa::sim {

// The only one, who may do everything.
inline auth::Access client() {
  return {auth::Identity{.user = "client", .groups = {}}, auth::allow_everything()};
}

// Parts in a million by which a clock is too fast or too slow.
inline std::int64_t draw_drift(SimRandom& random) {
  constexpr std::int64_t most = 200'000;
  return static_cast<std::int64_t>(random.below(2 * most)) - most;
}

// What may happen to a process and its machine between any two of its events: it stands still, for up to `longest`; the
// machine sleeps, so that its clocks no longer agree.
inline void disturb_process(SimExecutor& executor, SimClock& clock, SimRandom& random, io::Duration longest) {
  constexpr std::uint64_t most_events = 400;  // until then
  constexpr std::uint64_t longest_sleep_s = 4 * 3600;
  if (random.one_in(8)) {
    const io::Duration duration(random.below(static_cast<std::uint64_t>(longest.count())));
    executor.pause_after(random.between(1, most_events), duration);
  }
  if (random.one_in(12)) clock.suspend(std::chrono::seconds(random.below(longest_sleep_s)));
}

// Runs the world until nothing in `scope` does, and calls `disturb()` after every while of calm drawn from `random`.
template <class Disturb>
void run_disturbed(World& world, const io::TaskScope& scope, SimRandom& random, Disturb disturb) {
  constexpr std::uint64_t shortest_calm_ms = 50;
  constexpr std::uint64_t calm_ms = 1500;  // more, at most
  const auto finished = [&scope] { return scope.running() == 0; };
  while (!world.run_until(finished, std::chrono::milliseconds(shortest_calm_ms + random.below(calm_ms)))) disturb();
}

}  // namespace hansa::sim
