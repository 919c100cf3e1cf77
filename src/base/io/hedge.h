// A hedged request is sent a second time if the first answer is late, and the earlier answer counts (Dean and Barroso,
// "The Tail at Scale", 2013).
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "base/io/clock.h"
#include "base/io/scope.h"
#include "base/mutex.h"
#include "base/result.h"

namespace hansa::io {

template <class T>
using HedgedRequest = std::function<Task<Result<T>>()>;

namespace detail {
template <class T>
struct Race {
  std::optional<TaskContext> of_first;  // Set while the first request runs.
  std::optional<Result<T>> second_answer;

  static bool is_answer(const Result<T>& result) { return result || result.error().code == ErrorCode::exists; }
  Task<void> run_second(const HedgedRequest<T>& request) {
    if (!of_first) co_return;
    Result<T> result = co_await request();
    if (!is_answer(result)) co_return;
    second_answer.emplace(std::move(result));
    if (of_first) of_first->cancel();
  }
};
}  // namespace detail

// Runs `first`, and also `second` once `delay` has passed, if there is one. Returns the first result that is a success
// or ErrorCode::exists, or else the error of `first`. The other request is cancelled, but may still take effect.
template <class T>
Task<Result<T>> hedged(std::optional<Duration> delay, HedgedRequest<T> first, HedgedRequest<T> second) {
  detail::Race<T> race;
  TaskContext& outer = co_await current_context();
  race.of_first.emplace(outer.executor(), &outer);
  TaskScope of_second(outer);
  std::optional<TimerId> timer;
  if (delay)
    timer = outer.executor().start_timer(*delay, [&] { of_second.spawn("second request", race.run_second(second)); });
  Result<T> result = co_await first().in(*race.of_first);
  race.of_first.reset();
  if (timer) outer.executor().cancel_timer(*timer);
  if (of_second.running() > 0) {
    auto ending = race.is_answer(result) ? of_second.close() : of_second.join();
    co_await std::move(ending);
  }
  if (!result && race.second_answer) result = *std::move(race.second_answer);
  co_return result;
}

inline constexpr int max_hedge_burst = 16;
inline constexpr int requests_per_hedge = 10;

// Decides for one kind of request when it is late, and how many second requests the budget allows. Thread-safe.
class HedgePolicy {
 public:
  explicit HedgePolicy(Duration min_delay) : min_delay_(min_delay) {}

  // Returns nullopt until a request has succeeded.
  std::optional<Duration> delay() const {
    const MutexLock guard(mutex_);
    return usual_ ? std::optional(std::max(min_delay_, delay_factor * *usual_)) : std::nullopt;
  }
  // Notes a success. Hedged requests count too, so that the delay grows when all servers become slower.
  void observe(Duration took) {
    const MutexLock guard(mutex_);
    usual_ = usual_ ? *usual_ + (took - *usual_) / smoothing : took;
    debt_ = std::max(debt_ - 1, 0);
  }
  // Takes one second request from the budget. Returns false if there is none left.
  bool spend() {
    const MutexLock guard(mutex_);
    if (debt_ > (max_hedge_burst - 1) * requests_per_hedge) return false;
    debt_ += requests_per_hedge;
    return true;
  }

 private:
  static constexpr int delay_factor = 4;  // A request is late after this many times the usual duration.
  static constexpr int smoothing = 8;     // A new duration has this fraction of the weight.

  const Duration min_delay_;
  mutable Mutex mutex_;
  std::optional<Duration> usual_ HANSA_GUARDED_BY(mutex_);
  int debt_ HANSA_GUARDED_BY(mutex_) = 0;  // The successes after which the budget is full again.
};

}  // namespace hansa::io
