#pragma once

#include <atomic>

namespace hansa::maintenance {

// A scoped, non-blocking lock on an atomic flag. Unlike a mutex, it may be held across a suspension point and released
// on another thread. Check owns_lock() after construction.
class TryLock {
 public:
  explicit TryLock(std::atomic<bool>& flag) : flag_(flag), owns_lock_(!flag.exchange(true)) {}
  ~TryLock() {
    if (owns_lock_) flag_ = false;
  }
  TryLock(const TryLock&) = delete;
  TryLock& operator=(const TryLock&) = delete;

  bool owns_lock() const { return owns_lock_; }

 private:
  std::atomic<bool>& flag_;
  bool owns_lock_;
};

}  // namespace hansa::maintenance
