#include "net/http/transport/loop_context.h"

#include <algorithm>

namespace hansa::http {
namespace {

// A timeout fires late by at most an eighth of the shortest timeout.
constexpr int steps_per_timeout = 8;
// A CPU quota stops a process at the end of each 100 ms. Ticks of 250 ms could all miss those pauses, and LoopLag with
// them.
constexpr io::Duration longest_step = std::chrono::milliseconds(230);
constexpr io::Duration shortest_step = std::chrono::milliseconds(5);

io::Duration tick_length(const Limits& limits) {
  const io::Duration shortest = std::min({limits.header_timeout, limits.idle_timeout, limits.transfer_timeout});
  return std::clamp(shortest / steps_per_timeout, shortest_step, longest_step);
}

}  // namespace

IdleTimer::IdleTimer(io::Executor& executor, const Limits& limits, std::function<void()> on_tick)
    : executor_(executor), step_(tick_length(limits)), on_tick_(std::move(on_tick)) {}

IdleTimer::Entry IdleTimer::add(Socket& socket) {
  const auto entry = sockets_.insert(sockets_.end(), &socket);
  if (!running_) {
    running_ = true;
    schedule();
  }
  return entry;
}

Tick IdleTimer::deadline(io::Duration limit) const {
  return tick_ + static_cast<Tick>((limit + step_ - io::Duration(1)) / step_);
}

void IdleTimer::schedule() {
  timer_ = executor_.start_timer(step_, [this, alive = std::weak_ptr<bool>(alive_)] {
    if (alive.lock() != nullptr) advance();
  });
}

void IdleTimer::advance() {
  ++tick_;
  // An expired wait resumes through a posted handler, so no socket is removed during this loop.
  for (Socket* socket : sockets_) socket->expire(tick_);
  if (on_tick_) on_tick_();
  running_ = !sockets_.empty();
  if (running_) schedule();
}

void IdleTimer::stop() {
  if (running_) executor_.cancel_timer(timer_);
  running_ = false;
}

}  // namespace hansa::http
