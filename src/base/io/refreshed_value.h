// RefreshedValue keeps a value that is fetched from another server, and fetches it again when it is stale.
//
// There is no background task, and only one fetch runs at a time. While the value is stale but valid, one caller
// fetches and the others keep using the value. Without a valid value, they wait for that caller's result. A failed
// fetch leaves the value in place.
//
// Thread safety: may be used from any executor.
#pragma once

#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "base/io/clock.h"
#include "base/io/semaphore.h"

namespace hansa::io {

struct RefreshRules {
  std::string_view what;          // Names the fetches in error messages. It must be a string literal.
  Duration fetch_timeout;         // Limits the whole wait of a caller that needs a new value.
  Duration fetch_retry_interval;  // For this long after a failure, such callers get its error.
  Duration refresh_timeout;       // Limits the wait of a caller that could also use the stale value.
  // Replaces refresh_timeout if the last fetch has failed.
  Duration refresh_timeout_after_failure;
  Duration refresh_retry_interval;  // The pause after a failed refresh.
  // If true, the next caller repeats a cancelled refresh at once instead of after refresh_retry_interval.
  bool repeat_cancelled_refresh = false;
};

// The times count from the end of the fetch. Without a time, the value never becomes stale or invalid.
template <class T>
struct Fetched {
  T value;
  std::optional<Duration> fresh_for = {};
  std::optional<Duration> valid_for = {};
};

template <class T>
class RefreshedValue {
 public:
  // If T has ==, get() returns the same pointer while fetches return an equal value, so that a change is cheap to
  // detect.
  using Value = std::shared_ptr<const T>;
  // These two run on the executor of a caller, never concurrently. `masked` means that a valid value remains.
  using Fetch = std::function<Task<Result<Fetched<T>>>()>;
  using Report = std::function<void(const Error& error, bool masked)>;

  RefreshedValue(Clock& clock, RefreshRules rules, Fetch fetch, Report report)
      : clock_(clock), rules_(rules), fetch_(std::move(fetch)), report_(std::move(report)) {}

  // Returns a valid value, or the error of the last fetch. If that fetch ended at least `max_age` ago, the caller
  // first fetches as if there were no value.
  Task<Result<Value>> get(Duration max_age = Duration::max()) {
    const Plan plan = make_plan(max_age);
    if (plan.answer) co_return *plan.answer;
    const Result<void> fetched = co_await fetch_once(plan);
    const MutexLock lock(mutex_);
    if (!fetched && fetched.error().code == ErrorCode::cancelled) {
      if (plan.is_refresh && rules_.repeat_cancelled_refresh && fetches_ == plan.fetches) refresh_at_ = now();
      co_return fetched.error();
    }
    if (is_valid()) co_return value_;
    if (error_) co_return *error_;
    co_return fetched ? make_error(ErrorCode::unavailable, "the fetched value has expired") : fetched.error();
  }

  // Returns the value if it needs no refresh, and null otherwise.
  Value fresh() {
    const MutexLock lock(mutex_);
    return is_valid() && now() < refresh_at_ ? value_ : nullptr;
  }

  // Returns the value if it is valid, even if it is stale, and null otherwise.
  Value valid() {
    const MutexLock lock(mutex_);
    return is_valid() ? value_ : nullptr;
  }

  // Discards the value, unless the last fetch ended less than `min_age` ago.
  void invalidate(Duration min_age) {
    const MutexLock lock(mutex_);
    if (now() - fetched_at_ >= min_age) value_.reset();
  }

 private:
  struct Plan {
    std::optional<Result<Value>> answer = {};  // Empty if the caller must fetch.
    std::uint64_t fetches = 0;                 // The number that had finished when the caller arrived.
    Duration timeout{};
    bool is_refresh = false;
  };

  // The boot clock is immune to changes of the date, and counts the time for which the machine was suspended.
  Duration now() const { return clock_.boot().since_boot; }

  bool is_valid() const HANSA_REQUIRES(mutex_) { return value_ && now() < valid_until_; }

  Plan make_plan(Duration max_age) {
    const MutexLock lock(mutex_);
    const Duration age = now() - fetched_at_;
    const bool valid = is_valid();
    if (!valid && error_ && age < rules_.fetch_retry_interval) return {.answer = Result<Value>(*error_)};
    if (!valid || age >= max_age) return {.fetches = fetches_, .timeout = rules_.fetch_timeout};
    if (now() < refresh_at_) return {.answer = Result<Value>(value_)};
    refresh_at_ = now() + rules_.refresh_retry_interval;
    const Duration timeout = error_ ? rules_.refresh_timeout_after_failure : rules_.refresh_timeout;
    return {.fetches = fetches_, .timeout = timeout, .is_refresh = true};
  }

  // Fails only if this caller has not had its turn, or was cancelled.
  Task<Result<void>> fetch_once(const Plan& plan) {
    const Duration deadline = now() + plan.timeout;
    HANSA_CO_TRY(const auto permit, co_await fetching_.take(plan.timeout));
    if (has_result_since(plan)) co_return {};
    Result<Fetched<T>> fetched = co_await with_deadline(deadline - now(), fetch_());
    // A cancellation concerns only this caller. The next waiter fetches in its place.
    if (!fetched && fetched.error().code == ErrorCode::cancelled) co_return std::move(fetched).error();
    const bool valid = record(fetched);
    if (!fetched) report_(fetched.error(), valid);
    co_return {};
  }

  bool has_result_since(const Plan& plan) {
    const MutexLock lock(mutex_);
    return fetches_ != plan.fetches && (is_valid() || error_);
  }

  // Takes the value out of `fetched`. Returns true if there is now a valid value.
  bool record(Result<Fetched<T>>& fetched) {
    const MutexLock lock(mutex_);
    ++fetches_;
    fetched_at_ = now();
    if (!fetched) {
      error_ = fetched.error();
      refresh_at_ = fetched_at_ + rules_.refresh_retry_interval;
      return is_valid();
    }
    error_.reset();
    refresh_at_ = fetched->fresh_for ? fetched_at_ + *fetched->fresh_for : Duration::max();
    valid_until_ = fetched->valid_for ? fetched_at_ + *fetched->valid_for : Duration::max();
    if constexpr (std::equality_comparable<T>) {
      if (value_ && *value_ == fetched->value) return true;
    }
    value_ = std::make_shared<const T>(std::move(fetched->value));
    return true;
  }

  Clock& clock_;
  const RefreshRules rules_;
  const Fetch fetch_;
  const Report report_;
  Semaphore fetching_{rules_.what, 1};
  Mutex mutex_;
  Value value_ HANSA_GUARDED_BY(mutex_);
  std::optional<Error> error_ HANSA_GUARDED_BY(mutex_);  // Set if the last fetch failed.
  std::uint64_t fetches_ HANSA_GUARDED_BY(mutex_) = 0;
  Duration fetched_at_ HANSA_GUARDED_BY(mutex_){};
  Duration refresh_at_ HANSA_GUARDED_BY(mutex_){};
  Duration valid_until_ HANSA_GUARDED_BY(mutex_){};
};

}  // namespace hansa::io
