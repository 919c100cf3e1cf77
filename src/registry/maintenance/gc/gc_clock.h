// GcClock advances the GC clock: a counter in the metadata store by which garbage collection and retention measure
// ages. Ticks are timed with the monotonic clock, so neither a jump of the wall clock nor downtime makes content look
// older than it is (P10).
//
// Every node of a cluster times the current tick, but only the leader of the task "tick" commits the next one. A node
// starts timing again when it sees a new tick, so a change of leader never shortens a tick.
//
// Thread safety: run() uses one executor. elapsed_in_tick() may be called from any thread.
#pragma once

#include <atomic>
#include <functional>

#include "base/io/clock.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "catalog/jobs/runner.h"

namespace hansa::maintenance {

class GcClock {
 public:
  // Removes this node's idle uploads and returns their number. Called once per tick.
  using ExpireUploads = std::function<io::Task<Result<std::size_t>>()>;

  struct Dependencies {
    catalog::Catalog& catalog;
    io::Clock& clock;
    Logger& log;
    ExpireUploads expire_uploads;
  };

  // `already_elapsed` is the value of elapsed_in_tick() that the previous process saved, or zero.
  GcClock(Dependencies deps, io::Duration tick, io::Duration already_elapsed);

  // Advances the clock and expires uploads once per tick, until the task is cancelled.
  io::Task<void> run();

  // Returns how much of the current tick has elapsed. A node saves this value when it shuts down cleanly.
  io::Duration elapsed_in_tick() const;

 private:
  bool sync_with_newest_tick();
  io::Task<Result<void>> tick_if_due(jobs::Round& round);
  io::Task<Result<void>> advance(jobs::Round& round);
  void restart_timer();

  Dependencies deps_;
  const io::Duration tick_length_;
  std::atomic<std::int64_t> tick_started_{};  // Monotonic nanoseconds, moved back by `already_elapsed`.
  catalog::TickNumber timed_tick_ = 0;        // The tick that `tick_started_` refers to.
};

}  // namespace hansa::maintenance
