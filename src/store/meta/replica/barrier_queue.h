// BarrierQueue is the FIFO queue of callers that wait for a barrier. Every read of a tag passes through it, so a waiter
// needs no allocation, timer or task. Each waiter is a node of an intrusive list and is stored in the waiting
// coroutine. The waiters of a round are resumed in batches per executor, and one caller of expire() enforces all
// deadlines.
//
// Thread safety: wait() may be awaited on any executor, and all other methods may be called from any thread. A waiter
// resumes on its own executor, never inside a call to this class. The queue must outlive its waiters.
#pragma once

#include <coroutine>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/io/executor.h"
#include "base/io/task.h"
#include "base/mutex.h"
#include "base/result.h"
#include "store/meta/store.h"

namespace hansa::meta {

class BarrierQueue {
 public:
  using Answer = Result<BarrierResult>;
  using Ticket = std::uint64_t;  // Numbers the waiters in order of arrival, starting at 1.

  // The awaitable that wait() returns. Await it once and in place: `co_await queue.wait(deadline)`. Cancellation yields
  // ErrorCode::cancelled.
  class [[nodiscard]] Wait final : private io::Waiting {
   public:
    Wait(BarrierQueue& queue, io::MonotonicTime deadline) : queue_(queue), deadline_(deadline) {}
    Wait(const Wait&) = delete;
    Wait& operator=(const Wait&) = delete;

    bool await_ready() const noexcept { return false; }
    template <class P>
    void await_suspend(std::coroutine_handle<P> self) {
      context_ = self.promise().context;
      handle_ = self;
      context_->begin_wait(*this);
      queue_.enter(*this);
      // Another thread may already have answered, but the coroutine resumes only after this function returns.
      if (context_->cancelled()) cancel_wait();
    }
    Answer await_resume() { return *std::move(answer_); }

   private:
    friend class BarrierQueue;
    void cancel_wait() override { queue_.leave(*this); }
    void resume() {
      context_->end_wait();
      io::resume(handle_);
    }

    BarrierQueue& queue_;
    const io::MonotonicTime deadline_;
    io::TaskContext* context_ = nullptr;
    std::coroutine_handle<> handle_;
    // The queue's mutex protects these fields while the waiter is queued. Afterwards `next_` links the waiters of one
    // Batch.
    Ticket ticket_ = 0;  // 0 once the waiter has left the queue.
    Wait* previous_ = nullptr;
    Wait* next_ = nullptr;
    std::optional<Answer> answer_;
  };

  // Waits for an answer. `deadline` must not be earlier than that of any previous wait.
  Wait wait(io::MonotonicTime deadline) { return Wait(*this, deadline); }

  // Calls `wake` once, as soon as a waiter with a ticket greater than `ticket` is queued. It runs on the thread of that
  // waiter, or immediately if there already is one. `ticket` need not have been issued yet. Only one callback can be
  // registered at a time.
  void when_after(Ticket ticket, io::Work wake);
  void cancel_wake();  // Unregisters the callback of when_after().

  Ticket newest() const;  // Returns the last ticket issued.
  std::size_t size() const;
  // Resumes the waiters with tickets in [first, last].
  void answer(Ticket first, Ticket last, const Answer& answer);
  // Resumes all current waiters, and all future ones immediately.
  void end(const Answer& answer);
  // Fails all waiters whose deadline is at or before `now`.
  void expire(io::MonotonicTime now, const Error& error);

 private:
  // Waiters that one post to an executor resumes.
  struct Batch {
    io::Executor* executor = nullptr;
    Wait* first = nullptr;
    Wait* last = nullptr;
    std::size_t count = 0;
  };
  using Batches = std::vector<Batch>;
  void enter(Wait& wait);
  void leave(Wait& wait);
  void unlink(Wait& wait) HANSA_REQUIRES(mutex_);
  void take(Wait& wait, const Answer& answer, Batches& batches) HANSA_REQUIRES(mutex_);
  static void resume(const Batches& batches);

  mutable Mutex mutex_;
  Wait* first_ HANSA_GUARDED_BY(mutex_) = nullptr;
  Wait* last_ HANSA_GUARDED_BY(mutex_) = nullptr;
  std::size_t size_ HANSA_GUARDED_BY(mutex_) = 0;
  Ticket newest_ HANSA_GUARDED_BY(mutex_) = 0;
  io::Work wake_ HANSA_GUARDED_BY(mutex_);
  Ticket wake_after_ HANSA_GUARDED_BY(mutex_) = 0;
  std::optional<Answer> end_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::meta
