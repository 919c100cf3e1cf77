// LoopContext holds what the connections of one server or client share on one event loop.
//
// Thread safety: use it only on its loop's thread. Destroy it there too, unless the loop has stopped.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/io/asio/event_loops.h"
#include "base/io/executor.h"
#include "base/io/traffic.h"
#include "net/http/server/server.h"
#include "net/http/transport/cipher_budget.h"
#include "net/http/transport/socket.h"
#include "net/http/transport/stream.h"

namespace hansa::http {

// IdleTimer enforces the timeouts of all sockets on one event loop with a single periodic timer. The timer runs only
// while sockets are registered.
//
// Thread safety: use it only on its loop's thread. Destroy it there too, unless the loop has stopped.
class IdleTimer {
 public:
  // The length of a tick is derived from the shortest timeout in `limits`. `on_tick` is optional. It runs after each
  // tick and may close connections.
  IdleTimer(io::Executor& executor, const Limits& limits, std::function<void()> on_tick);
  IdleTimer(const IdleTimer&) = delete;
  IdleTimer& operator=(const IdleTimer&) = delete;

  using Entry = std::list<Socket*>::iterator;
  // Registers a socket, which must be removed before it is destroyed.
  Entry add(Socket& socket);
  void remove(Entry entry) { sockets_.erase(entry); }

  // Returns a tick after which at least `limit` will have elapsed.
  Tick deadline(io::Duration limit) const;
  Tick now() const { return tick_; }
  io::Duration step() const { return step_; }

  // Cancels the timer. The next add() restarts it.
  void stop();

 private:
  void schedule();
  void advance();

  io::Executor& executor_;
  const io::Duration step_;
  const std::function<void()> on_tick_;
  Tick tick_ = 0;
  io::TimerId timer_ = 0;
  bool running_ = false;
  std::list<Socket*> sockets_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // Lets a pending timer detect destruction.
};

inline constexpr std::size_t input_buffer_bytes = 8 * 1024;
inline constexpr std::size_t max_pooled_buffers = 64;
inline constexpr std::size_t scratch_bytes = max_tls_batch;

using Buffer = Memory;

// BufferPool recycles the input buffers of the connections on one event loop. A connection holds a buffer only while it
// receives data, so idle connections use none. Not thread-safe.
class BufferPool {
 public:
  // Returns a buffer of input_buffer_bytes.
  Buffer acquire() {
    if (free_.empty()) return make_memory(input_buffer_bytes);
    Buffer buffer = std::move(free_.back());
    free_.pop_back();
    return buffer;
  }

  // Takes back a buffer from acquire(), or frees it if the pool is full.
  void release(Buffer buffer) {
    if (free_.size() < max_pooled_buffers) free_.push_back(std::move(buffer));
  }

  // Returns a buffer of scratch_bytes that all connections share. Its contents are lost at the next co_await.
  Bytes scratch() {
    if (scratch_ == nullptr) scratch_ = make_memory(scratch_bytes);
    return {scratch_.get(), scratch_bytes};
  }
  // Likewise, for Stream::write_batch().
  Bytes tls_batch() {
    if (tls_batch_ == nullptr) tls_batch_ = make_memory(tls_batch_buffer_bytes);
    return {tls_batch_.get(), tls_batch_buffer_bytes};
  }

 private:
  std::vector<Buffer> free_;
  Buffer scratch_;
  Buffer tls_batch_;
};

class LoopContext {
 public:
  // The arguments must outlive this object. The pointers may be null. See IdleTimer for `on_tick`.
  LoopContext(io::asio::Loop& l, io::Executor& e, const Limits& lim, io::Traffic* traffic, Pacer* p,
              std::function<void()> on_tick = nullptr)
      : loop(l), executor(e), limits(lim), pacer(p), idle_timer(e, lim, std::move(on_tick)), traffic_(traffic) {}

  io::asio::Loop& loop;
  io::Executor& executor;
  const Limits& limits;
  Pacer* const pacer;
  IdleTimer idle_timer;
  BufferPool buffers;
  CipherBudget cipher_budget;

  // Add body bytes to the traffic counters.
  void count_sent(std::uint64_t bytes) const {
    if (traffic_ != nullptr) traffic_->add_sent(bytes);
  }
  void count_received(std::uint64_t bytes) const {
    if (traffic_ != nullptr) traffic_->add_received(bytes);
  }

 protected:
  ~LoopContext() = default;

 private:
  io::Traffic* const traffic_;
};

}  // namespace hansa::http
