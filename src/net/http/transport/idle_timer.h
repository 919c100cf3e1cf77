// IdleTimer enforces the timeouts of all sockets on one event loop with a single periodic timer. The timer runs only
// while sockets are registered.
//
// Thread safety: use it only on its loop's thread. Destroy it there too, unless the loop has stopped.
#pragma once

#include <functional>
#include <list>
#include <memory>

#include "base/io/executor.h"
#include "net/http/server/server.h"
#include "net/http/transport/socket.h"

namespace hansa::http {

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

}  // namespace hansa::http
