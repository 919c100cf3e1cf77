// Semaphore: how many may do one thing at the same time; the others wait in the order of their coming, for a while. Each
// kind of work has slots of its own, so that none waits for another's (trap T8).
//
// Thread-safe; a waiter resumes on its own executor. Outlives what it gave.
#pragma once

#include <deque>
#include <memory>
#include <string_view>
#include <utility>

#include "io/wait.h"
#include "base/mutex.h"

namespace hansa::io {

class Semaphore {
 public:
  // `what` names the work in errors; a literal.
  Semaphore(std::string_view what, std::size_t count) : what_(what), free_(count) {}
  Semaphore(const Semaphore&) = delete;
  Semaphore& operator=(const Semaphore&) = delete;

  class Held {
   public:
    explicit Held(Semaphore& owner) : owner_(&owner) {}
    Held(Held&& other) noexcept : owner_(std::exchange(other.owner_, nullptr)) {}
    Held& operator=(Held&&) = delete;
    ~Held() {
      if (owner_ != nullptr) owner_->give_back();
    }

   private:
    Semaphore* owner_;
  };

  // too_many when none came free within `patience`; cancelled.
  Task<Result<Held>> take(Duration patience);

 private:
  struct Waiter {
    Completion<bool> completion;
    bool settled = false;  // under mutex_: it has the slot, or does not want it any more
  };
  void give_back();
  bool try_take();
  Work queue(Completion<bool> completion);
  Task<Result<void>> wait();

  const std::string_view what_;
  Mutex mutex_;
  std::size_t free_;
  std::deque<std::shared_ptr<Waiter>> waiting_;
};

}  // namespace hansa::io
