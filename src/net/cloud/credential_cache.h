// CredentialCache keeps the credentials of a cloud service and renews them before they expire.
//
// There is no background task. One caller fetches, and the others keep using the valid credentials or, if there are
// none, wait for its result. A failed renewal is logged and affects no caller until the credentials expire.
//
// Thread safety: may be used from any executor.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <utility>

#include "base/io/clock.h"
#include "base/io/http_retry.h"
#include "base/io/refreshed_value.h"
#include "base/log.h"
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
// Limits a renewal while the old credentials are still valid. It is short because the renewal delays a request, which
// may itself have only 5 s, as a read of the commit log does.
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

  CredentialCache(io::Clock& clock, Logger& log, Fetch fetch)
      : value_(
            clock, rules, [&clock, fetch = std::move(fetch)] { return with_times(clock, fetch()); },
            [&log](const Error& error, bool masked) {
              if (masked) log.warn("failed to renew cloud credentials", {{"error", error.message}});
            }) {}

  // Returns valid credentials, or the error of the last fetch, which is transient or ErrorCode::unauthenticated.
  io::Task<Result<T>> get() {
    auto value = co_await value_.get();
    if (value) co_return **value;
    if (value.error().code == ErrorCode::cancelled) co_return std::move(value).error();
    Error error = std::move(value).error().with_context("failed to obtain credentials");
    // A missing token file must not look like a missing object.
    if (!io::is_transient(error.code)) error.code = ErrorCode::unauthenticated;
    co_return error;
  }

  // Discards the credentials after the service has rejected them, unless they have just been fetched.
  void invalidate() { value_.invalidate(min_fetch_interval); }

 private:
  static constexpr io::RefreshRules rules{.what = "requests for credentials",
                                          .fetch_timeout = credential_fetch_timeout,
                                          .fetch_retry_interval = min_fetch_interval,
                                          .refresh_timeout = renewal_timeout,
                                          .refresh_timeout_after_failure = renewal_timeout,
                                          .refresh_retry_interval = renewal_interval};

  static io::Task<Result<io::Fetched<T>>> with_times(io::Clock& clock, io::Task<Result<Expiring<T>>> fetch) {
    HANSA_CO_TRY(Expiring<T> fetched, co_await std::move(fetch));
    if (!fetched.expires) co_return io::Fetched<T>{.value = std::move(fetched.value)};
    const io::Duration lifetime = std::max(*fetched.expires - clock.wall(), min_credential_lifetime);
    co_return io::Fetched<T>{.value = std::move(fetched.value),
                             .fresh_for = lifetime - std::min(lifetime / 2, renewal_margin),
                             .valid_for = lifetime - expiry_margin};
  }

  io::RefreshedValue<T> value_;
};

}  // namespace hansa::cloud
