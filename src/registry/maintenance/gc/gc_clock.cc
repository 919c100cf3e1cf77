#include "registry/maintenance/gc/gc_clock.h"

#include <algorithm>

#include "base/io/wait.h"

namespace hansa::maintenance {

GcClock::GcClock(Dependencies deps, io::Duration tick, io::Duration already_elapsed)
    : deps_(std::move(deps)), tick_length_(tick) {
  const io::Duration credit = std::min(already_elapsed, tick_length_);
  tick_started_ = (deps_.clock.monotonic().since_origin - credit).count();
  timed_tick_ = deps_.catalog.newest_tick();
}

io::Duration GcClock::elapsed_in_tick() const {
  return deps_.clock.monotonic().since_origin - io::Duration(tick_started_.load());
}

void GcClock::restart_timer() {
  tick_started_ = deps_.clock.monotonic().since_origin.count();
}

// Returns true if the tick being timed is still the newest. Otherwise another node has started a tick, or the store was
// restored to an older one, and this function restarts the timer.
bool GcClock::sync_with_newest_tick() {
  const auto newest = deps_.catalog.newest_tick();
  if (newest == timed_tick_) return true;
  timed_tick_ = newest;
  restart_timer();
  return false;
}

io::Task<void> GcClock::run() {
  return jobs::run(deps_.catalog, deps_.log,
                   {.job = jobs::named("gc-clock"),
                    .period = tick_length_,
                    .first = jobs::at_once,
                    .after_failure = jobs::outage_check_interval,
                    .failure = "failed to advance the GC clock; retrying"},
                   std::bind_front(&GcClock::tick_if_due, this));
}

io::Task<Result<void>> GcClock::tick_if_due(jobs::Round& round) {
  const auto remaining = [this] { return std::max(tick_length_ - elapsed_in_tick(), io::Duration::zero()); };
  if (remaining() > io::Duration::zero()) {  // After the start, or if a timer fires slightly early.
    round.postpone(remaining());
    co_return {};
  }
  if (sync_with_newest_tick()) HANSA_CO_RETURN_IF_ERROR(co_await advance(round));
  const auto expired = co_await deps_.expire_uploads();
  if (!expired) deps_.log.warn("failed to expire idle uploads", {{"error", expired.error().message}});
  round.next_in(remaining());
  co_return {};
}

// Commits the next tick if this node is the leader. Leader or not, the node then times a full tick.
io::Task<Result<void>> GcClock::advance(jobs::Round& round) {
  const auto current = timed_tick_;
  HANSA_CO_TRY(const auto leadership, co_await round.lead());
  if (!leadership) {
    restart_timer();
    co_return {};
  }
  catalog::Planner plan = [current, length = tick_length_](const catalog::Planning& planning) {
    return plan_tick(planning, current, length);
  };
  auto done = co_await deps_.catalog.submit(std::move(plan));
  if (!done) co_return done.error();
  timed_tick_ = current + 1;
  restart_timer();
  co_return {};
}

}  // namespace hansa::maintenance
