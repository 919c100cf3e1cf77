// An asynchronous counting semaphore with a FIFO queue and a wait timeout. Each kind of work has its own semaphore, so
// that one kind cannot block another (T8). A semaphore must outlive its permits.
//
// Thread safety: may be used from any executor. A waiter resumes on its own executor.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <atomic>
#include "base/io/wait.h"
#include "base/mutex.h"

namespace hansa::io {

// The limits of Semaphore::take_in_turn(). Every transfer has a shorter timeout, after which it releases its permit.
inline constexpr Duration max_queue_standstill = std::chrono::minutes(2);
inline constexpr std::size_t max_queue_length = 100'000;
// Proxies and kubelets end a download that gets no byte for long. So each waiter that has waited this long in a moving
// queue adds one permit, up to max_permit_factor times the usual number. The added permits end with the queue.
inline constexpr Duration max_silent_wait = std::chrono::seconds(15);
inline constexpr std::size_t max_permit_factor = 8;

class Semaphore {
 public:
  // `what` names the work in error messages and must be a string literal.
  Semaphore(std::string_view what, std::size_t count) : what_(what), count_(count), free_(count) {}
  Semaphore(const Semaphore&) = delete;
  Semaphore& operator=(const Semaphore&) = delete;

  // Releases its permit on destruction.
  class Permit {
   public:
    explicit Permit(Semaphore& owner) : owner_(&owner) {}
    Permit(Permit&& other) noexcept : owner_(std::exchange(other.owner_, nullptr)) {}
    Permit& operator=(Permit&&) = delete;
    ~Permit() {
      if (owner_ != nullptr) owner_->release();
    }
    // Tells the waiters of take_in_turn() that the work with this permit is advancing.
    void note_progress() const { owner_->progress_.fetch_add(1, std::memory_order_relaxed); }

   private:
    Semaphore* owner_;
  };

  // Acquires a permit. Fails with too_many if none becomes available within `timeout`, or with cancelled.
  Task<Result<Permit>> take(Duration timeout);
  // Acquires a permit, and waits for as long as the queue moves. Use it for transfers that a pull needs, because load
  // must not make a pull fail (P11). The queue moves when a permit is released or notes progress. Fails with
  // too_many(blob) if the queue has max_queue_length waiters or has not moved for max_queue_standstill, or with
  // cancelled.
  Task<Result<Permit>> take_in_turn();

 private:
  struct Waiter {
    Completion<bool> completion;
    bool settled = false;  // The waiter received a permit or was cancelled. Guarded by mutex_.
  };
  void release();
  bool try_take();
  bool is_queue_full();
  void add_permit();
  bool wake_next() HANSA_REQUIRES(mutex_);
  Result<Permit> permit_after(const Result<void>& waited, Subject subject);
  Work queue(Completion<bool> completion);
  Task<Result<void>> wait();

  const std::string_view what_;
  const std::size_t count_;
  std::atomic<std::uint64_t> progress_ = 0;
  Mutex mutex_;
  std::size_t free_ HANSA_GUARDED_BY(mutex_);
  std::size_t added_ HANSA_GUARDED_BY(mutex_) = 0;
  std::deque<std::shared_ptr<Waiter>> waiting_ HANSA_GUARDED_BY(mutex_);
};

// Gives each client a semaphore of its own. In front of a shared queue, it limits how many places one client has there,
// so the others wait only for those and not for everything that this client has sent.
//
// Thread safety: may be used from any executor. It must outlive its permits.
class PerClientSemaphore {
 public:
  // `what` names the work in error messages and must be a string literal.
  PerClientSemaphore(std::string_view what, std::size_t count_per_client) : what_(what), count_(count_per_client) {}

  struct Permit {
    std::shared_ptr<Semaphore> owner;
    Semaphore::Permit permit;
  };
  // Fails like Semaphore::take().
  Task<Result<Permit>> take(std::string client, Duration timeout);

 private:
  std::shared_ptr<Semaphore> semaphore_of(const std::string& client);

  const std::string_view what_;
  const std::size_t count_;
  Mutex mutex_;
  std::map<std::string, std::weak_ptr<Semaphore>> clients_ HANSA_GUARDED_BY(mutex_);  // Those that hold or wait.
};

}  // namespace hansa::io
