// RefreshingCache keeps a value that another server publishes, such as its signing keys.
//
// There is no background task, and only one fetch runs at a time. When the value is older than the refresh interval,
// one caller fetches it while the others keep using it. A failed fetch is logged and leaves the value in place, so the
// value outlasts an outage of any length.
//
// Thread safety: may be used from any executor.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/io/clock.h"
#include "base/io/log_rate_limiter.h"
#include "base/io/semaphore.h"
#include "base/io/wait.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/result.h"

namespace hansa::jose {

// Limits the whole wait of a caller, so that a login fails within 5 s if the server is dead.
inline constexpr io::Duration fetch_timeout = std::chrono::seconds(4);
// Limits the wait of the caller that refreshes a value which it could also use as it is.
inline constexpr io::Duration refresh_timeout = std::chrono::seconds(2);
// The pause after a failed first fetch.
inline constexpr io::Duration retry_interval = std::chrono::seconds(1);
// Limits the pause after a failed refresh.
inline constexpr io::Duration max_refresh_retry_interval = std::chrono::minutes(1);
// Anyone can send a token with an unknown key id, so such tokens cause at most one fetch in this time.
inline constexpr io::Duration demand_interval = std::chrono::seconds(5);

template <class T>
class RefreshingCache {
 public:
  // Stays the same pointer while fetches return an equal value, so that callers can detect a change cheaply.
  using Value = std::shared_ptr<const T>;
  // Runs on the executor of a caller, never concurrently with itself.
  using Fetch = std::function<io::Task<Result<T>>()>;

  // `source` names the server in the log and in errors.
  RefreshingCache(io::Clock& clock, Logger& log, std::string source, io::Duration refresh_interval, Fetch fetch)
      : clock_(clock),
        log_(log),
        source_(std::move(source)),
        refresh_interval_(refresh_interval),
        fetch_(std::move(fetch)) {}

  // Returns the value. Fails with ErrorCode::unavailable if no fetch has ever succeeded, or with cancelled.
  io::Task<Result<Value>> get() { return obtain(false); }

  // Like get(), but returns only a value that passes `check`, and otherwise the error of the check. Before it gives
  // up, it fetches the value early if demand_interval permits, because the server may have published a new one.
  io::Task<Result<Value>> get_passing(std::function<Result<void>(const T&)> check) {
    HANSA_CO_TRY(const Value known, co_await obtain(false));
    Result<void> outcome = check(*known);
    if (outcome) co_return known;
    HANSA_CO_TRY(const Value newer, co_await obtain(true));
    if (newer != known) outcome = check(*newer);
    if (!outcome) co_return std::move(outcome).error();
    co_return newer;
  }

  // Returns the value if it needs no refresh, and null otherwise.
  Value fresh() {
    const MutexLock lock(mutex_);
    return now() < refresh_at_ ? value_ : nullptr;
  }

 private:
  struct Plan {
    std::uint64_t fetches = 0;  // The number that had finished when the caller arrived.
    io::Duration timeout{};
    bool is_refresh = false;
  };

  io::Duration now() const { return clock_.boot().since_boot; }

  io::Task<Result<Value>> obtain(bool demanded) {
    if (const std::optional<Plan> plan = make_plan(demanded)) {
      const Result<void> outcome = co_await fetch_once(*plan);
      if (!outcome && outcome.error().code == ErrorCode::cancelled) {
        abandon(*plan);
        co_return outcome.error();
      }
    }
    co_return current();
  }

  // Returns nullopt if the caller must be content with what the cache has.
  std::optional<Plan> make_plan(bool demanded) {
    const MutexLock lock(mutex_);
    if (value_ == nullptr || demanded) {
      if (now() < next_demand_at_) return std::nullopt;
      return Plan{fetches_, fetch_timeout};
    }
    if (now() < refresh_at_) return std::nullopt;
    refresh_at_ = now() + refresh_interval_;
    // A server that needs longer than refresh_timeout must still be able to withdraw a key.
    return Plan{fetches_, error_.empty() ? refresh_timeout : fetch_timeout, true};
  }

  // Leaves a refresh to the next caller. A withdrawn key would otherwise stay valid for another interval.
  void abandon(const Plan& plan) {
    const MutexLock lock(mutex_);
    if (plan.is_refresh && fetches_ == plan.fetches) refresh_at_ = now();
  }

  io::Task<Result<void>> fetch_once(Plan plan) {
    const io::Duration deadline = now() + plan.timeout;
    HANSA_CO_TRY(const auto permit, co_await fetching_.take(plan.timeout));
    if (has_fetched_since(plan)) co_return Result<void>{};
    Result<T> fetched = co_await io::with_deadline(deadline - now(), fetch_());
    // A cancellation concerns only this caller. The next waiter fetches in its place.
    if (!fetched && fetched.error().code == ErrorCode::cancelled) co_return std::move(fetched).error();
    const std::string error = fetched ? std::string() : fetched.error().message;
    if (const auto failures = record(std::move(fetched))) {
      log_.warn("failed to fetch signing keys", {{"url", source_}, {"error", error}, {"count", *failures}});
    }
    co_return Result<void>{};
  }

  bool has_fetched_since(const Plan& plan) {
    const MutexLock lock(mutex_);
    return fetches_ != plan.fetches;
  }

  // Returns the number of failures to report, if it is time to log one.
  std::optional<std::uint64_t> record(Result<T> fetched) {
    const MutexLock lock(mutex_);
    ++fetches_;
    if (fetched && (value_ == nullptr || *value_ != *fetched)) value_ = std::make_shared<const T>(std::move(*fetched));
    error_ = fetched ? std::string() : ": " + fetched.error().message;
    refresh_at_ = now() + (fetched ? refresh_interval_ : std::min(refresh_interval_, max_refresh_retry_interval));
    next_demand_at_ = now() + (value_ == nullptr ? retry_interval : demand_interval);
    return fetched ? std::nullopt : failures_.count(clock_.boot());
  }

  Result<Value> current() {
    const MutexLock lock(mutex_);
    if (value_ != nullptr) return value_;
    return make_error(ErrorCode::unavailable, "failed to fetch the signing keys of " + source_ + error_);
  }

  io::Clock& clock_;
  Logger& log_;
  const std::string source_;
  const io::Duration refresh_interval_;
  const Fetch fetch_;
  io::Semaphore fetching_{"requests for signing keys", 1};
  Mutex mutex_;
  Value value_ HANSA_GUARDED_BY(mutex_);
  std::string error_ HANSA_GUARDED_BY(mutex_);  // Empty unless the last fetch failed.
  std::uint64_t fetches_ HANSA_GUARDED_BY(mutex_) = 0;
  io::Duration refresh_at_ HANSA_GUARDED_BY(mutex_){};
  io::Duration next_demand_at_ HANSA_GUARDED_BY(mutex_){};
  io::LogRateLimiter failures_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::jose
