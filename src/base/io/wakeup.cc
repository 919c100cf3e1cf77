#include "base/io/wakeup.h"

#include <algorithm>
#include <string>

namespace hansa::io {

void Condition::notify() {
  mutex_.assume_held();
  for (const Waiter& waiter : waiters_) {
    if (!waiter.completion.is_done() && waiter.ready()) waiter.completion.complete(true);
  }
}

Task<Result<void>> Condition::wait(Ready ready) {
  HANSA_CO_RETURN_IF_ERROR(co_await wait(std::move(ready), std::nullopt));
  co_return {};
}

Task<Result<bool>> Condition::wait(Ready ready, std::optional<Duration> limit) {
  Executor& executor = (co_await current_context()).executor();
  TimerId timer = 0;
  std::list<Waiter>::iterator own;
  auto woken = wait_for<Result<bool>>([&](Completion<Result<bool>> done) -> Work {
    if (limit) timer = executor.start_timer(std::max(*limit, Duration::zero()), [done] { done.complete(false); });
    const MutexLock guard(mutex_);
    own = waiters_.insert(waiters_.end(), Waiter{ready, done});
    if (ready()) done.complete(true);
    return [done, what = what_] {
      done.complete(make_error(ErrorCode::cancelled, "cancelled while waiting for " + std::string(what)));
    };
  });
  Result<bool> outcome = co_await woken;
  if (limit) executor.cancel_timer(timer);
  // The waiter removes itself under the lock, so no other thread still runs `ready` when this task returns.
  const MutexLock guard(mutex_);
  waiters_.erase(own);
  co_return outcome;
}

void Wakeup::notify() {
  const MutexLock guard(mutex_);
  notified_ = true;
  condition_.notify();
}

Task<bool> Wakeup::wait(std::optional<Duration> limit) {
  const auto is_notified = [this] {
    mutex_.assume_held();
    return notified_;
  };
  const Result<bool> woken = co_await condition_.wait(is_notified, limit);
  const MutexLock guard(mutex_);
  notified_ = false;
  co_return woken.has_value();
}

}  // namespace hansa::io
