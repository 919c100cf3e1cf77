#include "cluster/status/ability_tracker.h"

#include <utility>

namespace hansa::cluster {

AbilityTracker::AbilityTracker(ProbeSchedule schedule, io::MonotonicTime now)
    : schedule_(schedule), probed_(schedule.proved_by_start), proved_at_(now) {}

void AbilityTracker::advance(io::Duration step, io::MonotonicTime now, const io::Outcomes& outcomes) {
  since_probe_ += step;
  if (failure_) failure_->lasted += step;
  if (probe_began_ && since_probe_ >= schedule_.timeout && !failure_) fail("a test gets no response in time", now);
  work_failed_ = work_failed_ || outcomes.failed != outcomes_.failed;
  const bool stalls = outcomes.any_running() && outcomes.succeeded == outcomes_.succeeded;
  stalled_ = stalls ? stalled_ + step : io::Duration::zero();
  outcomes_ = outcomes;
}

bool AbilityTracker::is_due(bool suspected) const {
  if (probe_began_) return false;
  if (!probed_ || since_probe_ >= schedule_.interval) return true;
  return since_probe_ >= reprobe_after && (suspected || failure_ || work_failed_ || stalled_ >= stall_after);
}

void AbilityTracker::begin_probe(io::MonotonicTime now) {
  probe_began_ = now;
  since_probe_ = stalled_ = {};
  work_failed_ = false;
}

void AbilityTracker::end_probe(std::string error, io::MonotonicTime now) {
  const io::MonotonicTime began = std::exchange(probe_began_, std::nullopt).value_or(now);
  probed_ = true;
  since_probe_ = {};
  if (!error.empty()) return fail(std::move(error), now);
  failure_.reset();
  proved_at_ = began;
}

void AbilityTracker::fail(std::string error, io::MonotonicTime now) {
  if (!failure_) failure_ = Failure{.since = now};
  failure_->error = std::move(error);
}

AbilityState AbilityTracker::state(io::MonotonicTime now) const {
  if (failure_ && failure_->lasted >= fault_after) return {.error = failure_->error, .age = now - failure_->since};
  return {.in_doubt = failure_.has_value() || !probed_, .age = now - proved_at_};
}

}  // namespace hansa::cluster
