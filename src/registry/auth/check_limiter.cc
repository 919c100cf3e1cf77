#include "registry/auth/check_limiter.h"

#include <algorithm>
#include <utility>

namespace hansa::auth {

CheckLimiter::CheckLimiter(std::size_t max_checks)
    : max_checks_(max_checks), per_client_(std::max<std::size_t>(max_checks / 4, 1)) {}

io::Task<Verdict> CheckLimiter::run(std::string key, std::string client, io::Task<Verdict> check) {
  auto turn = io::wait_for<std::optional<Verdict>>([&](Waiter waiter) -> io::Work {
    join(key, client, waiter);
    return [waiter] { waiter.complete(Verdict(make_error(ErrorCode::cancelled, "cancelled during a login"))); };
  });
  if (std::optional<Verdict> shared = co_await turn) co_return *std::move(shared);
  // The context has no parent, so that this request's end does not fail the requests that wait for it.
  io::TaskContext uncancelled((co_await io::current_context()).executor(), nullptr);
  Verdict verdict = co_await std::move(check).in(uncancelled);
  finish(key, client, verdict);
  co_return verdict;
}

void CheckLimiter::join(const std::string& key, const std::string& client, const Waiter& waiter) {
  const MutexLock lock(mutex_);
  const auto check = running_.find(key);
  if (check != running_.end() && check->second.size() < max_check_waiters) {
    check->second.push_back(waiter);
  } else if (check == running_.end() && running_.size() < max_checks_ && per_client_.take(client)) {
    running_.try_emplace(key);
    waiter.complete(std::nullopt);
  } else {
    waiter.complete(
        Verdict(make_error(ErrorCode::too_many, Subject::request, "too many logins at once; try again in a moment")));
  }
}

void CheckLimiter::finish(const std::string& key, const std::string& client, const Verdict& verdict) {
  std::vector<Waiter> waiters;
  {
    const MutexLock lock(mutex_);
    waiters = std::move(running_.extract(key).mapped());
    per_client_.release(client);
  }
  for (const Waiter& waiter : waiters) waiter.complete(std::optional<Verdict>(std::in_place, verdict));
}

}  // namespace hansa::auth
