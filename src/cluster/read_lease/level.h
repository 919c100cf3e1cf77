// Level is a number for which tasks on any executor can wait. Private to this module.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <utility>

#include "base/io/wait.h"
#include "base/mutex.h"

namespace hansa::read_lease {

class Level {
 public:
  std::uint64_t value() const { return value_; }
  void set(std::uint64_t value);  // The value may also fall.
  void increment();
  // Waits until the value is at least `target`. Returns false after `limit`. Fails with ErrorCode::cancelled.
  io::Task<Result<bool>> wait(std::uint64_t target, io::Duration limit);

 private:
  void store(std::uint64_t value) HANSA_REQUIRES(mutex_);
  io::Task<Result<void>> wait_without_limit(std::uint64_t target);

  std::atomic<std::uint64_t> value_ = 0;
  Mutex mutex_;
  std::uint64_t last_waiter_ HANSA_GUARDED_BY(mutex_) = 0;
  // By target and number of the waiter.
  std::map<std::pair<std::uint64_t, std::uint64_t>, io::Completion<bool>> waiters_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::read_lease
