// with_stall_timeout() bounds a transfer of any length. It cancels the task and returns ErrorCode::timeout when
// `progress` has not changed for the duration that `limit` returns. A stall is detected within twice that duration.
// Both callbacks are called repeatedly on the task's executor.
#pragma once

#include <cstdint>
#include <functional>

#include "base/io/wait.h"

namespace hansa::io {

// Returns a value that changes whenever the task makes progress.
using ProgressCounter = std::function<std::uint64_t()>;
using StallLimit = std::function<Duration()>;

namespace detail {
// A periodic timer that cancels `inner` if no progress was made since the last check.
class StallWatch {
 public:
  StallWatch(TaskContext& inner, const StallLimit& limit, const ProgressCounter& progress)
      : inner_(inner), limit_(limit), progress_(progress), seen_(progress()) {
    arm();
  }
  ~StallWatch() { inner_.executor().cancel_timer(timer_); }
  StallWatch(const StallWatch&) = delete;
  StallWatch& operator=(const StallWatch&) = delete;
  bool expired() const { return expired_; }

 private:
  void arm() {
    timer_ = inner_.executor().start_timer(limit_(), [this] { check(); });
  }
  void check() {
    const std::uint64_t now = progress_();
    if (now != seen_) {
      seen_ = now;
      arm();
      return;
    }
    expired_ = true;
    inner_.cancel();
  }

  TaskContext& inner_;
  const StallLimit& limit_;
  const ProgressCounter& progress_;
  std::uint64_t seen_;
  TimerId timer_ = 0;
  bool expired_ = false;
};
}  // namespace detail

template <class T>
Task<Result<T>> with_stall_timeout(StallLimit limit, ProgressCounter progress, Task<Result<T>> task) {
  TaskContext& outer = co_await current_context();
  TaskContext inner(outer.executor(), &outer);
  const detail::StallWatch watch(inner, limit, progress);
  auto result = co_await std::move(task).in(inner);
  if (watch.expired() && !result && result.error().code == ErrorCode::cancelled) {
    co_return make_error(ErrorCode::timeout, "the transfer stalled for too long");
  }
  co_return result;
}

}  // namespace hansa::io
