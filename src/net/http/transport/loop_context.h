// LoopContext holds what the connections of one server or client share on one event loop.
//
// Thread safety: use it only on its loop's thread. Destroy it there too, unless the loop has stopped.
#pragma once

#include <functional>
#include <utility>

#include "base/io/asio/event_loops.h"
#include "base/io/traffic.h"
#include "net/http/server/server.h"
#include "net/http/transport/buffer_pool.h"
#include "net/http/transport/idle_timer.h"

namespace hansa::http {

class LoopContext {
 public:
  // `lim` and `traffic` must outlive this object. `traffic` may be null. See IdleTimer for `on_tick`.
  LoopContext(io::asio::Loop& l, io::Executor& e, const Limits& lim, io::Traffic* traffic,
              std::function<void()> on_tick = nullptr)
      : loop(l), executor(e), limits(lim), idle_timer(e, lim, std::move(on_tick)), traffic_(traffic) {}

  io::asio::Loop& loop;
  io::Executor& executor;
  const Limits& limits;
  IdleTimer idle_timer;
  BufferPool buffers;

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
