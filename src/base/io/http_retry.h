// Retries with exponential backoff and full jitter for requests to outside servers.
//
// Thread safety: the functions keep no state.
#pragma once

#include <optional>

#include "base/io/http_client.h"
#include "base/io/random.h"
#include "base/io/wait.h"
#include "base/result.h"

namespace hansa::io {

struct RetryPolicy {
  int attempts = 4;  // Including the first.
  Duration first_delay =
      std::chrono::milliseconds(100);  // The bound of the first pause. It doubles for each later one.
  Duration max_delay = std::chrono::seconds(2);
  // with_retries() gives up after this many timeouts, even if attempts remain. Each timeout takes long, and proxies
  // commonly give up on the waiting client after 60 s.
  int timeouts = 2;
};

// Returns true for the errors that another attempt may not have: unavailable, too_many, timeout and disconnected.
bool is_transient(ErrorCode code);
// Returns true for the statuses with which servers report overload or a temporary fault: 408, 429, 500, 502 to 504.
bool is_transient_status(int status);
// Returns the delay of a Retry-After header in its form of a number of seconds (RFC 9110, section 10.2.3).
std::optional<Duration> retry_after(const HttpHeaders& headers);
// Returns the pause after `failures` failed attempts. REQUIRES: failures > 0.
Duration backoff_delay(const RetryPolicy& policy, int failures, Random& random);

// Calls `attempt`, which returns a Task<Result<T>>, until it succeeds, fails with an error that is not transient, or
// has used up the policy's attempts or time-outs. Returns the last result. The operation must be safe to repeat.
template <class Attempt>
auto with_retries(RetryPolicy policy, Random& random, Attempt attempt) -> decltype(attempt()) {
  int timeouts = 0;
  for (int attempts = 1;; ++attempts) {
    auto result = co_await attempt();
    if (result || !is_transient(result.error().code) || attempts >= policy.attempts) co_return result;
    if (result.error().code == ErrorCode::timeout && ++timeouts >= policy.timeouts) co_return result;
    HANSA_CO_RETURN_IF_ERROR(co_await sleep_for(backoff_delay(policy, attempts, random)));
  }
}

}  // namespace hansa::io
