// A mutex, a scoped lock and a condition variable that clang's -Wthread-safety analysis can check. The types of the
// standard library carry no annotations in libstdc++.
//
// Mark every member that a mutex protects with HANSA_GUARDED_BY(mutex_), and every function that expects the mutex to
// be held with HANSA_REQUIRES(mutex_). Never hold a lock across a co_await.
#pragma once

#include <condition_variable>
#include <mutex>

#ifdef __clang__
#define HANSA_ANALYSIS(annotation) __attribute__((annotation))
#else
#define HANSA_ANALYSIS(annotation)
#endif
#define HANSA_GUARDED_BY(mutex) HANSA_ANALYSIS(guarded_by(mutex))
#define HANSA_REQUIRES(mutex) HANSA_ANALYSIS(requires_capability(mutex))

namespace hansa {

class HANSA_ANALYSIS(capability("mutex")) Mutex {
 public:
  void lock() HANSA_ANALYSIS(acquire_capability()) { native_.lock(); }
  void unlock() HANSA_ANALYSIS(release_capability()) { native_.unlock(); }

  // Tells the analysis that the mutex is held where it cannot see that, such as in a lambda. Checks nothing.
  void assume_held() const HANSA_ANALYSIS(assert_capability()) {}

 private:
  friend class ConditionVariable;
  std::mutex native_;
};

// Holds a mutex until the end of the scope, or until unlock().
class HANSA_ANALYSIS(scoped_lockable) MutexLock {
 public:
  explicit MutexLock(Mutex& mutex) HANSA_ANALYSIS(acquire_capability(mutex)) : mutex_(mutex) { mutex_.lock(); }
  ~MutexLock() HANSA_ANALYSIS(release_capability()) {
    if (held_) mutex_.unlock();
  }
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;

  void unlock() HANSA_ANALYSIS(release_capability()) {
    held_ = false;
    mutex_.unlock();
  }
  void lock() HANSA_ANALYSIS(acquire_capability()) {
    mutex_.lock();
    held_ = true;
  }

 private:
  Mutex& mutex_;
  bool held_ = true;
};

class ConditionVariable {
 public:
  // Releases the mutex while it blocks. It can return spuriously, so call it in a loop that checks the condition.
  void wait(Mutex& mutex) HANSA_REQUIRES(mutex) {
    std::unique_lock lock(mutex.native_, std::adopt_lock);
    native_.wait(lock);
    lock.release();
  }
  void notify_one() { native_.notify_one(); }
  void notify_all() { native_.notify_all(); }

 private:
  std::condition_variable native_;
};

}  // namespace hansa
