// Hedger sends a second copy of a request that takes much longer than usual, and uses the first answer (Dean and
// Barroso, "The Tail at Scale", 2013). All commits and barriers of a node wait for one request at a time, so a single
// slow one would delay all of them. Private to this module.
//
// Thread safety: use it on one executor. Calls may overlap.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "base/io/clock.h"
#include "base/io/scope.h"
#include "base/result.h"

namespace hansa::meta::log {

class Hedger {
 public:
  template <class T>
  using Request = std::function<io::Task<Result<T>>()>;

  // No request is repeated sooner than `min_delay`, or before one has succeeded.
  Hedger(io::Clock& clock, io::Duration min_delay) : clock_(clock), min_delay_(min_delay) {}

  // Runs `first`, and also `second` if `first` is slow. Returns the first result that is a success or
  // ErrorCode::exists, or else the error of `first`. The other copy is cancelled, but may still take effect.
  template <class T>
  io::Task<Result<T>> run(Request<T> first, Request<T> second) {
    const io::MonotonicTime began = clock_.monotonic();
    Race<T> race;
    io::TaskContext& outer = co_await io::current_context();
    race.of_first.emplace(outer.executor(), &outer);
    io::TaskScope of_second(outer.executor());
    std::optional<io::TimerId> timer;
    if (usual_) {
      timer = outer.executor().start_timer(std::max(min_delay_, delay_factor * *usual_), [&] {
        of_second.spawn("repeat a request to the commit log", run_second(second, race));
      });
    }
    Result<T> result = co_await first().in(*race.of_first);
    race.of_first.reset();
    if (timer) outer.executor().cancel_timer(*timer);
    if (of_second.running() > 0) co_await (is_answer(result) ? of_second.close() : of_second.join());
    if (!result && race.second_answer) result = *std::move(race.second_answer);
    if (result) observe(clock_.monotonic() - began);
    co_return result;
  }

 private:
  static constexpr int delay_factor = 4;  // A request is slow after this many times the usual duration.
  static constexpr int smoothing = 8;     // A new duration has this fraction of the weight.

  template <class T>
  struct Race {
    std::optional<io::TaskContext> of_first;  // Set while the first copy runs.
    std::optional<Result<T>> second_answer;
  };

  template <class T>
  static bool is_answer(const Result<T>& result) {
    return result || result.error().code == ErrorCode::exists;
  }

  template <class T>
  static io::Task<void> run_second(const Request<T>& request, Race<T>& race) {
    if (!race.of_first) co_return;
    Result<T> result = co_await request();
    if (!is_answer(result)) co_return;
    race.second_answer.emplace(std::move(result));
    if (race.of_first) race.of_first->cancel();
  }

  // Repeated requests count too, so that the delay grows when the provider becomes slower as a whole.
  void observe(io::Duration took) { usual_ = usual_ ? *usual_ + (took - *usual_) / smoothing : took; }

  io::Clock& clock_;
  const io::Duration min_delay_;
  std::optional<io::Duration> usual_;
};

}  // namespace hansa::meta::log
