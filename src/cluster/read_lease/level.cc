#include "cluster/read_lease/level.h"

namespace hansa::read_lease {

void Level::set(std::uint64_t value) {
  const MutexLock guard(mutex_);
  store(value);
}

void Level::increment() {
  const MutexLock guard(mutex_);
  store(value_ + 1);
}

void Level::store(std::uint64_t value) {
  value_ = value;
  while (!waiters_.empty() && waiters_.begin()->first.first <= value) {
    waiters_.begin()->second.complete(true);
    waiters_.erase(waiters_.begin());
  }
}

io::Task<Result<bool>> Level::wait(std::uint64_t target, io::Duration limit) {
  if (value_ >= target) co_return true;
  auto reached = co_await io::with_deadline(limit, wait_without_limit(target));
  if (reached || reached.error().code == ErrorCode::timeout) co_return reached.has_value();
  co_return std::move(reached).error();
}

io::Task<Result<void>> Level::wait_without_limit(std::uint64_t target) {
  auto wait = io::wait_for<bool>([this, target](io::Completion<bool> done) -> io::Work {
    const MutexLock guard(mutex_);
    if (value_ >= target) {
      done.complete(true);
      return nullptr;
    }
    const std::pair key(target, ++last_waiter_);
    waiters_.emplace(key, done);
    return [this, key, done] {
      const MutexLock cancel_guard(mutex_);
      waiters_.erase(key);
      done.complete(false);
    };
  });
  const bool reached = co_await wait;
  if (!reached) co_return make_error(ErrorCode::cancelled, "the wait for other nodes was cancelled");
  co_return Result<void>{};
}

}  // namespace hansa::read_lease
