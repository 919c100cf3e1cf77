// Limits the password checks of one verifier. Concurrent requests with the same user and password share one check,
// because hundreds of machines behind one address may use the same pull secret. Thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/io/task.h"
#include "base/io/wait.h"
#include "base/mutex.h"
#include "base/per_client_quota.h"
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
  using Waiter = io::Completion<std::optional<Verdict>>;  // nullopt tells the request to run the check itself.

  void join(const std::string& key, const std::string& client, const Waiter& waiter);
  void finish(const std::string& key, const std::string& client, const Verdict& verdict);

  const std::size_t max_checks_;
  Mutex mutex_;
  std::map<std::string, std::vector<Waiter>> running_ HANSA_GUARDED_BY(mutex_);
  PerClientQuota per_client_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::auth
