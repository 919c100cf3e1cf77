#include "sim/ports/clock.h"

#include <algorithm>

#include "base/assert.h"
#include "sim/ports/random.h"

namespace hansa::sim {
namespace {
constexpr io::WallTime kFirstDay = std::chrono::sys_days(std::chrono::year(2030) / 1 / 1);
constexpr std::uint64_t kMaxUptimeSeconds = 1'000'000;
constexpr std::int64_t kMillion = 1'000'000;
}  // namespace

SimClock::SimClock(const World& world, std::string_view node) : world_(world), wall_origin_(kFirstDay) {
  SimRandom random(world.seed(), std::string("clock ").append(node));
  monotonic_origin_ = std::chrono::seconds(random.between(1, kMaxUptimeSeconds));
}

void SimClock::suspend(io::Duration by) {
  HANSA_ASSERT(by >= io::Duration::zero(), "the duration of a suspend must not be negative");
  suspended_ += by;
  wall_offset_ += by;
}

void SimClock::stop_monotonic(io::Duration duration) {
  stopped_at_ = awake();
  stopped_ = world_.now() + duration - stopped_at_;
}

io::Duration SimClock::awake() const {
  return std::max(stopped_at_, world_.now() - stopped_);
}

void SimClock::set_drift(std::int64_t parts_per_million) {
  HANSA_ASSERT(parts_per_million > -kMillion, "a monotonic clock never goes back");
  drift_until_now_ = drift();
  drift_since_ = awake();
  drift_rate_ = parts_per_million;
}

io::Duration SimClock::drift() const {
  return drift_until_now_ + (awake() - drift_since_) / kMillion * drift_rate_;
}

}  // namespace hansa::sim
