// Protects a change from cancellation, so that its caller can write the audit line. May be used on any executor.
#pragma once

#include <optional>
#include <utility>

#include "base/io/stretch.h"
#include "base/io/wait.h"

namespace hansa::auth {

inline constexpr io::Duration max_audited_change_time = io::max_stretched_deadline;
inline constexpr io::Duration audited_change_check_interval = std::chrono::milliseconds(500);

// A context that is cancelled max_audited_change_time after its parent, or earlier if a shutdown is overdue.
class LateCancellation final : private io::Waiting {
 public:
  explicit LateCancellation(io::TaskContext& parent) : parent_(parent), context_(parent.executor()) {
    parent_.begin_wait(*this);
    if (parent_.cancelled()) cancel_wait();
  }
  ~LateCancellation() {
    if (timer_) parent_.executor().cancel_timer(*timer_);
    parent_.end_wait();
  }
  io::TaskContext& context() { return context_; }

 private:
  void cancel_wait() override {
    if (!timer_) cancel_after(max_audited_change_time);
  }
  void cancel_after(io::Duration left) {
    timer_ = parent_.executor().start_timer(audited_change_check_interval, [this, left] {
      if (left <= audited_change_check_interval || parent_.executor().is_stop_overdue()) return context_.cancel();
      cancel_after(left - audited_change_check_interval);
    });
  }

  io::TaskContext& parent_;
  io::TaskContext context_;
  std::optional<io::TimerId> timer_;
};

// Runs `change` under a LateCancellation, because a client that leaves could otherwise make a change without its audit
// line.
template <class T>
io::Task<Result<T>> audited_change(io::Task<Result<T>> change) {
  LateCancellation late(co_await io::current_context());
  co_return co_await std::move(change).in(late.context());
}

}  // namespace hansa::auth
