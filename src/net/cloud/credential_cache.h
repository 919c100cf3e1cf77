// CredentialCache keeps the credentials of a cloud service and renews them before they expire.
//
// There is no background task. One caller fetches, and the others keep using the valid credentials or, if there are
// none, wait for its result. A failed renewal is logged and affects no caller until the credentials expire.
//
// Thread safety: may be used from any executor.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "base/io/clock.h"
#include "base/io/http_retry.h"
#include "base/io/semaphore.h"
#include "base/io/wait.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/result.h"

namespace hansa::cloud {

// Renewal begins this long before the expiry, or after half of the lifetime if that is later.
inline constexpr io::Duration renewal_margin = std::chrono::minutes(15);
// Credentials are not used this close to their expiry, because a request takes time to arrive.
inline constexpr io::Duration expiry_margin = std::chrono::seconds(10);
// Credentials that look expired on arrival are used for this long. The local clock may be wrong, and AWS extends the
// validity of an instance's credentials during an outage without changing their date.
inline constexpr io::Duration min_credential_lifetime = std::chrono::minutes(1);
inline constexpr io::Duration renewal_interval = std::chrono::seconds(15);  // Between early renewals that fail.
// An early renewal delays a request, and must leave it most of its time. A read of the commit log has 5 s.
inline constexpr io::Duration renewal_timeout = std::chrono::seconds(2);
inline constexpr io::Duration credential_fetch_timeout = std::chrono::seconds(30);  // Without valid credentials.
// Neither failures nor rejections cause fetches more often than this.
inline constexpr io::Duration min_fetch_interval = std::chrono::seconds(1);

template <class T>
struct Expiring {
  T value;
  std::optional<io::WallTime> expires;  // Without a time, the value is kept until invalidate().
};

template <class T>
class CredentialCache {
 public:
  // Runs on the executor of a caller of get(), never concurrently with itself.
  using Fetch = std::function<io::Task<Result<Expiring<T>>>()>;

  CredentialCache(io::Clock& clock, Logger& log, Fetch fetch) : clock_(clock), log_(log), fetch_(std::move(fetch)) {}

  // Returns valid credentials, or the error of the last fetch, which is transient or ErrorCode::unauthenticated.
  io::Task<Result<T>> get() {
    Plan plan = make_plan();
    if (plan.answer) co_return std::move(*plan.answer);
    HANSA_CO_TRY(const auto permit, co_await fetching_.take(credential_fetch_timeout));
    if (auto shared = result_since(plan.fetches)) co_return std::move(*shared);
    auto fetched = co_await io::with_deadline(plan.timeout, fetch_());
    // A cancellation concerns only this caller. The next waiter fetches in its place.
    if (!fetched && fetched.error().code == ErrorCode::cancelled) co_return std::move(fetched).error();
    const std::optional<Error> failure = fetched ? std::nullopt : std::optional(fetched.error());
    Result<T> result = record(std::move(fetched));
    if (failure && result) log_.warn("failed to renew cloud credentials", {{"error", failure->message}});
    co_return result;
  }

  // Discards the credentials after the service has rejected them, unless they have just been fetched.
  void invalidate() {
    const MutexLock lock(mutex_);
    if (now() - fetched_at_ >= min_fetch_interval) value_.reset();
  }

 private:
  struct Plan {
    std::optional<Result<T>> answer;  // Empty if the caller must fetch.
    std::uint64_t fetches = 0;
    io::Duration timeout{};
  };

  // The boot clock is immune to changes of the date, and counts the time for which the machine was suspended.
  io::Duration now() const { return clock_.boot().since_boot; }

  bool is_valid() const HANSA_REQUIRES(mutex_) { return value_ && now() < valid_until_; }

  Plan make_plan() {
    const MutexLock lock(mutex_);
    if (is_valid()) {
      if (now() < renew_at_) return {.answer = Result<T>(*value_)};
      renew_at_ = now() + renewal_interval;
      return {.answer = std::nullopt, .fetches = fetches_, .timeout = renewal_timeout};
    }
    if (error_ && now() - fetched_at_ < min_fetch_interval) return {.answer = Result<T>(*error_)};
    return {.answer = std::nullopt, .fetches = fetches_, .timeout = credential_fetch_timeout};
  }

  // Returns the result of a fetch that another caller finished in the meantime.
  std::optional<Result<T>> result_since(std::uint64_t fetches) {
    const MutexLock lock(mutex_);
    if (fetches == fetches_) return std::nullopt;
    if (is_valid()) return Result<T>(*value_);
    if (error_) return Result<T>(*error_);
    return std::nullopt;
  }

  Result<T> record(Result<Expiring<T>> fetched) {
    const MutexLock lock(mutex_);
    ++fetches_;
    fetched_at_ = now();
    if (!fetched) {
      error_ = std::move(fetched).error().with_context("failed to obtain credentials");
      // A missing token file must not look like a missing object.
      if (!io::is_transient(error_->code)) error_->code = ErrorCode::unauthenticated;
      return is_valid() ? Result<T>(*value_) : Result<T>(*error_);
    }
    error_.reset();
    value_ = std::move(fetched->value);
    valid_until_ = renew_at_ = io::Duration::max();
    if (fetched->expires) {
      const io::Duration lifetime = std::max(*fetched->expires - clock_.wall(), min_credential_lifetime);
      valid_until_ = fetched_at_ + lifetime - expiry_margin;
      renew_at_ = fetched_at_ + lifetime - std::min(lifetime / 2, renewal_margin);
    }
    return *value_;
  }

  io::Clock& clock_;
  Logger& log_;
  const Fetch fetch_;
  io::Semaphore fetching_{"requests for credentials", 1};
  Mutex mutex_;
  std::optional<T> value_ HANSA_GUARDED_BY(mutex_);
  std::optional<Error> error_ HANSA_GUARDED_BY(mutex_);  // Set if the last fetch failed.
  std::uint64_t fetches_ HANSA_GUARDED_BY(mutex_) = 0;
  io::Duration fetched_at_ HANSA_GUARDED_BY(mutex_){};
  io::Duration renew_at_ HANSA_GUARDED_BY(mutex_){};
  io::Duration valid_until_ HANSA_GUARDED_BY(mutex_){};
};

}  // namespace hansa::cloud
