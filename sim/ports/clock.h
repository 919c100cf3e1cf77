// SimClock provides the wall, monotonic and boot clocks of one simulated node, all derived from the world's virtual
// time. Each clock can be changed independently, to model clock steps, suspension and drift. Timers follow the world's
// time and are not affected.
#pragma once

#include "base/io/clock.h"
#include "sim/ports/world.h"

namespace hansa::sim {

class SimClock final : public io::Clock {
 public:
  // The monotonic origin is derived from the world's seed and `node`, so that code which compares times across nodes or
  // across kinds of clock fails in tests.
  SimClock(const World& world, std::string_view node);

  io::WallTime wall() const override { return wall_origin_ + world_.now() + wall_offset_; }
  io::MonotonicTime monotonic() const override { return {monotonic_origin_ + awake() + drift()}; }
  io::BootTime boot() const override { return {monotonic_origin_ + world_.now() + drift() + suspended_}; }

  // Steps the wall clock. `by` may be negative.
  void jump_wall(io::Duration by) { wall_offset_ += by; }
  // Simulates a suspend: the wall and boot clocks advance by `by`, the monotonic clock does not. REQUIRES: by >= 0.
  void suspend(io::Duration by);
  // Simulates a suspend that lasts: for the next `duration`, only the wall and boot clocks advance. Pause the node's
  // executor for as long.
  void stop_monotonic(io::Duration duration);
  // Makes the monotonic and boot clocks run fast (or slow, if negative) from now on. REQUIRES: parts_per_million >
  // -1,000,000.
  void set_drift(std::int64_t parts_per_million);

 private:
  io::Duration awake() const;  // Returns the world's time without the periods of stop_monotonic().
  io::Duration drift() const;

  const World& world_;
  io::WallTime wall_origin_;
  io::Duration monotonic_origin_{};
  io::Duration wall_offset_{};
  io::Duration suspended_{};
  io::Duration stopped_at_{};       // The value of awake() during the last stop.
  io::Duration stopped_{};          // The length of all stops, including what remains of the last.
  io::Duration drift_until_now_{};  // Accumulated under earlier rates.
  io::Duration drift_since_{};      // The value of awake() at which the current rate began.
  std::int64_t drift_rate_ = 0;
};

}  // namespace hansa::sim
