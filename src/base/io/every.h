// Periodic tasks.
//
//   io::every(sweep_interval, [this] { return sweep(); }, {log_, LogLevel::warn, "failed to sweep"})
//
// The interval is the pause between the end of one step and the start of the next, so steps never overlap. The task
// ends only when it is cancelled. It owns `step`, which may therefore be a coroutine lambda.
//
// Thread safety: the steps run on the task's executor.
#pragma once

#include <concepts>
#include <optional>
#include <source_location>
#include <string_view>
#include <type_traits>

#include "base/io/problems.h"
#include "base/io/wait.h"
#include "base/log.h"

namespace hansa::io {

// What a periodic task does after a step has failed with any error but ErrorCode::cancelled.
struct OnFailure {
  Logger& log;
  LogLevel level;
  std::string_view message;               // A string literal. It is logged with the field `error`.
  std::optional<Duration> interval = {};  // Replaces the next interval.
  std::source_location where = std::source_location::current();

  // Logs a failure. Returns false if `result` is a success or a cancellation.
  template <class T>
  bool report(const Result<T>& result) const {
    if (result || result.error().code == ErrorCode::cancelled) return false;
    if (log.enabled(level)) log.write(level, message, {{"error", result.error().message}}, where);
    return true;
  }
};

// The first step runs after one interval, unless `at_once` is set.
struct Period {
  Period(std::convertible_to<Duration> auto pause, bool first_at_once = false)
      : interval(pause), at_once(first_at_once) {}
  Duration interval;
  bool at_once;
};
inline Period now_and_after(Duration interval) {
  return {interval, true};
}

// Repeats a step that cannot fail. It returns void or a Task<void>.
template <class Step>
Task<void> every(Period period, Step step) {
  if (!period.at_once) {
    if (!co_await sleep_for(period.interval)) co_return;
  }
  do {
    if constexpr (std::is_void_v<decltype(step())>) {
      step();
    } else {
      static_assert(std::is_same_v<decltype(step()), Task<void>>, "a step that can fail needs an OnFailure");
      co_await step();
    }
  } while (co_await sleep_for(period.interval));
}

// Repeats a step that returns a Task<Result<T>>. Unless its failures are logged below LogLevel::warn, a step that keeps
// failing is the problem `job_failing`.
template <class Step>
Task<void> every(Period period, Step step, OnFailure on_failure) {
  Duration pause = period.interval;
  if (!period.at_once) {
    if (!co_await sleep_for(pause)) co_return;
  }
  do {
    const auto result = co_await step();
    const bool failed = on_failure.report(result);
    pause = failed ? on_failure.interval.value_or(period.interval) : period.interval;
    if (!failed) {
      problems::note_success(on_failure.log, problems::named("job_failing"), on_failure.message);
    } else if (on_failure.level >= LogLevel::warn) {
      problems::note_failure(on_failure.log, {.type = problems::named("job_failing"),
                                              .instance = std::string(on_failure.message),
                                              .text = "has repeatedly " + std::string(on_failure.message),
                                              .lifetime = pause + problems::default_lifetime});
    }
  } while (co_await sleep_for(pause));
}

}  // namespace hansa::io
