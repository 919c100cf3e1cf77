// Limits the password checks of one verifier. Concurrent requests with the same user and password share one check,
// because hundreds of machines behind one address may use the same pull secret. Thread-safe.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "base/io/single_flight.h"
#include "base/resource_budget.h"
#include "registry/auth/method.h"

namespace hansa::auth {

inline constexpr std::size_t max_check_waiters = 4096;  // Requests that share one check.

class CheckLimiter {
 public:
  // See CheckLimits::max_checks.
  explicit CheckLimiter(std::size_t max_checks);

  // Runs `check`, or returns the result of the running check with the same `key`. Fails with too_many beyond a limit.
  // Only a request that waits for another's check can be cancelled.
  io::Task<Verdict> run(std::string key, std::string client, io::Task<Verdict> check);

 private:
  ResourceBudget running_;
  io::SingleFlight<std::string, std::optional<Login>> checks_;
};

}  // namespace hansa::auth
