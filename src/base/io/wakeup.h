// Two ways for a task to wait for another. Condition waits for a state that a mutex protects, and Wakeup for a signal.
//
// Thread safety: both may be used from any executor, and notify() from any thread. A waiter resumes on its own
// executor, never inside notify(). The object must outlive its waiters.
#pragma once

#include <functional>
#include <list>
#include <optional>
#include <string_view>

#include "base/io/wait.h"
#include "base/mutex.h"

namespace hansa::io {

// A condition variable for tasks.
class Condition {
 public:
  // Runs with the mutex held, also inside notify(), so it must be quick. Begin it with mutex.assume_held().
  using Ready = std::function<bool()>;
  // `what` names what the tasks wait for in error messages and must be a string literal.
  Condition(Mutex& mutex, std::string_view what) : mutex_(mutex), what_(what) {}

  // Wakes the tasks whose `ready` is now true. REQUIRES: the mutex is held.
  void notify();
  // Waits until `ready` is true, which it may no longer be when the task resumes. Always suspends. Fails with
  // ErrorCode::cancelled. REQUIRES: the mutex is not held.
  Task<Result<void>> wait(Ready ready);
  // Like the above, but returns false after `limit`.
  Task<Result<bool>> wait(Ready ready, std::optional<Duration> limit);

 private:
  struct Waiter {
    const Ready& ready;
    Completion<Result<bool>> completion;
  };
  Mutex& mutex_;
  const std::string_view what_;
  std::list<Waiter> waiters_ HANSA_GUARDED_BY(mutex_);
};

// Wakes one task. A notification is remembered until the task waits.
class Wakeup {
 public:
  void notify();
  // Returns after a notification or after `limit`. Returns false if a cancellation has ended the wait.
  Task<bool> wait(std::optional<Duration> limit = std::nullopt);

 private:
  Mutex mutex_;
  bool notified_ HANSA_GUARDED_BY(mutex_) = false;
  Condition condition_{mutex_, "a notification"};
};

}  // namespace hansa::io
