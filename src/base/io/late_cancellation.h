// with_late_cancellation() lets work continue for a while after its caller was cancelled, as a request is when its
// client leaves. The caller keeps waiting for the work, so the work may refer to the caller's objects.
//
// Thread safety: may be used on any executor.
#pragma once

#include <chrono>
#include <optional>
#include <utility>

#include "base/io/wait.h"

namespace hansa::io {

inline constexpr Duration late_cancellation_check_interval = std::chrono::milliseconds(500);
// The delay for work whose time grows with the size of a blob. A proxy ends each attempt of a client after the same
// time, so such work would never finish if it began again with each attempt (ADR 109).
inline constexpr Duration max_unattended_work = std::chrono::hours(1);

namespace detail {

class LateCancellation final : private Waiting {
 public:
  LateCancellation(TaskContext& parent, Duration delay) : parent_(parent), context_(parent.executor()), delay_(delay) {
    context_.continue_request_of(parent_);
    parent_.begin_wait(*this);
    if (parent_.cancelled()) cancel_wait();
  }
  ~LateCancellation() {
    if (timer_) parent_.executor().cancel_timer(*timer_);
    parent_.end_wait();
  }
  TaskContext& context() { return context_; }

 private:
  void cancel_wait() override {
    if (!timer_) cancel_after(delay_);
  }
  void cancel_after(Duration left) {
    timer_ = parent_.executor().start_timer(late_cancellation_check_interval, [this, left] {
      if (left <= late_cancellation_check_interval || parent_.executor().is_stop_overdue()) return context_.cancel();
      cancel_after(left - late_cancellation_check_interval);
    });
  }

  TaskContext& parent_;
  TaskContext context_;
  const Duration delay_;
  std::optional<TimerId> timer_;
};

}  // namespace detail

// Runs `task` and returns its result. A cancellation of the caller reaches the task after `delay`, or earlier if a
// shutdown is overdue.
template <class T>
Task<Result<T>> with_late_cancellation(Duration delay, Task<Result<T>> task) {
  detail::LateCancellation late(co_await current_context(), delay);
  co_return co_await std::move(task).in(late.context());
}

}  // namespace hansa::io
