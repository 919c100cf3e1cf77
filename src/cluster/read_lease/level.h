// Level is a number for which tasks on any executor can wait. Private to this module.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <cstdint>

#include "base/io/wakeup.h"
#include "base/mutex.h"

namespace hansa::read_lease {

class Level {
 public:
  std::uint64_t value() const { return value_; }
  // The value may also fall.
  void set(std::uint64_t value) {
    const MutexLock guard(mutex_);
    value_ = value;
    changed_.notify();
  }
  void increment() {
    const MutexLock guard(mutex_);
    ++value_;
    changed_.notify();
  }
  // Waits until the value is at least `target`. Returns false after `limit`. Fails with ErrorCode::cancelled.
  io::Task<Result<bool>> wait(std::uint64_t target, io::Duration limit) {
    if (value_ >= target) co_return true;
    co_return co_await changed_.wait([this, target] { return value_ >= target; }, limit);
  }

 private:
  std::atomic<std::uint64_t> value_ = 0;
  Mutex mutex_;
  io::Condition changed_{mutex_, "other nodes"};
};

}  // namespace hansa::read_lease
