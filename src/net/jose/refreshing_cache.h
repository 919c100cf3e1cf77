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
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/io/clock.h"
#include "base/io/problems.h"
#include "base/io/rate_limiter.h"
#include "base/io/refreshed_value.h"
#include "base/log.h"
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
      : log_(log),
        source_(std::move(source)),
        value_(
            clock, rules(refresh_interval),
            [this, refresh_interval, fetch = std::move(fetch)] { return with_times(refresh_interval, fetch()); },
            [this, &clock, &log](const Error& error, bool) {
              problems::note_failure(
                  log, {.type = problems::named("login_source_failing"),
                        .instance = source_,
                        .text = "cannot fetch the signing keys of " + source_ + "; its log has the reason"});
              const auto count = failures_.count(clock.boot());
              if (!count) return;
              log.warn("failed to fetch signing keys", {{"url", source_}, {"error", error.message}, {"count", *count}});
            }) {
    static_assert(std::equality_comparable<T>);
  }

  // Returns the value. Fails with ErrorCode::unavailable if no fetch has ever succeeded, or with cancelled.
  io::Task<Result<Value>> get() { return obtain(io::Duration::max()); }

  // Like get(), but returns only a value that passes `check`, and otherwise the error of the check. Before it gives
  // up, it fetches the value early if demand_interval permits, because the server may have published a new one.
  io::Task<Result<Value>> get_passing(std::function<Result<void>(const T&)> check) {
    HANSA_CO_TRY(const Value known, co_await obtain(io::Duration::max()));
    Result<void> outcome = check(*known);
    if (outcome) co_return known;
    HANSA_CO_TRY(const Value newer, co_await obtain(demand_interval));
    if (newer != known) outcome = check(*newer);
    if (!outcome) co_return std::move(outcome).error();
    co_return newer;
  }

  // Returns the value if it needs no refresh, and null otherwise.
  Value fresh() { return value_.fresh(); }

 private:
  static io::RefreshRules rules(io::Duration refresh_interval) {
    return {.what = "requests for signing keys",
            .fetch_timeout = fetch_timeout,
            .fetch_retry_interval = retry_interval,
            .refresh_timeout = refresh_timeout,
            // A server that needs longer than refresh_timeout must still be able to withdraw a key.
            .refresh_timeout_after_failure = fetch_timeout,
            .refresh_retry_interval = std::min(refresh_interval, max_refresh_retry_interval),
            // A withdrawn key would otherwise stay valid for another interval.
            .repeat_cancelled_refresh = true};
  }

  io::Task<Result<io::Fetched<T>>> with_times(io::Duration refresh_interval, io::Task<Result<T>> fetch) {
    HANSA_CO_TRY(T value, co_await std::move(fetch));
    problems::note_success(log_, problems::named("login_source_failing"), source_);
    co_return io::Fetched<T>{.value = std::move(value), .fresh_for = refresh_interval};
  }

  io::Task<Result<Value>> obtain(io::Duration max_age) {
    Result<Value> value = co_await value_.get(max_age);
    if (value || value.error().code == ErrorCode::cancelled) co_return value;
    co_return make_error(ErrorCode::unavailable,
                         "failed to fetch the signing keys of " + source_ + ": " + value.error().message);
  }

  Logger& log_;
  const std::string source_;
  io::LogRateLimiter failures_;  // Only the caller that fetches uses it.
  io::RefreshedValue<T> value_;
};

}  // namespace hansa::jose
