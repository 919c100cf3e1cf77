// A Socket owns a non-blocking descriptor and waits for its readiness on an event loop. The caller makes the system
// call and waits after EAGAIN. Only one wait may be active at a time. Use it only on the loop's thread.
//
//   const Wake wake = co_await socket.wait(Ready::read, deadline);
#pragma once

#include <coroutine>
#include <cstdint>
#include <limits>
#include <memory>

#include "base/io/asio/event_loops.h"
#include "base/io/context.h"

namespace hansa::http {

// Coarse per-loop time, counted in IdleTimer steps. Using it needs no clock call and no timer per wait.
using Tick = std::uint64_t;
inline constexpr Tick no_deadline = std::numeric_limits<Tick>::max();

enum class Ready : std::uint8_t { read, write };
enum class Wake : std::uint8_t { ready, timeout, cancelled };

class Socket {
 public:
  // Takes ownership of `descriptor`.
  Socket(io::asio::Loop& loop, int descriptor);
  ~Socket();  // REQUIRES: no wait is active.
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  int descriptor() const { return descriptor_; }
  int release();  // Gives up the ownership of the descriptor. REQUIRES: no wait is active.

  class Wait;
  // Waits for readiness. Returns Wake::timeout once the loop's tick passes `deadline`, or Wake::cancelled if the task
  // is cancelled. The deadline of a write wait is extended as long as the kernel's send queue keeps shrinking.
  Wait wait(Ready direction, Tick deadline);

  bool waiting() const { return wait_ != nullptr; }
  // Ends the active wait, if any, with `reason`, unless the socket has just become ready.
  void interrupt(Wake reason);
  // Times out the active wait if its deadline has passed. IdleTimer calls this on every tick.
  void expire(Tick now);

 private:
  struct Native;

  int descriptor_;
  Wait* wait_ = nullptr;
  std::unique_ptr<Native> native_;
};

class Socket::Wait final : private io::Waiting {
 public:
  Wait(Socket& socket, Ready direction, Tick deadline) : socket_(socket), direction_(direction), deadline_(deadline) {}
  Wait(const Wait&) = delete;
  Wait& operator=(const Wait&) = delete;

  bool await_ready() const noexcept { return false; }
  template <class P>
  bool await_suspend(std::coroutine_handle<P> self) {
    context_ = self.promise().context;
    if (context_->cancelled()) return false;
    handle_ = self;
    context_->begin_wait(*this);
    start();
    return true;
  }
  Wake await_resume() const noexcept { return result_; }

 private:
  friend class Socket;
  void start();
  void finish(bool ready);
  void check_send_queue(Tick now);
  void cancel_wait() override { socket_.interrupt(Wake::cancelled); }

  Socket& socket_;
  Ready direction_;
  Tick deadline_;
  Tick limit_ = 0;       // The original length of the timeout.
  Tick next_check_ = 0;  // When to check the send queue next. 0 before the first check.
  int queued_ = 0;       // Bytes in the send queue at the last check.
  Wake result_ = Wake::cancelled;
  io::TaskContext* context_ = nullptr;
  std::coroutine_handle<> handle_;
};

inline Socket::Wait Socket::wait(Ready direction, Tick deadline) {
  return Wait(*this, direction, deadline);
}

}  // namespace hansa::http
