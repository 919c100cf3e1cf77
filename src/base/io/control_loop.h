// The control loop is an executor with a thread of its own for the messages that show that a node is alive: heartbeats
// and the renewal of leases. They therefore never wait behind downloads, and need no longer deadlines under load.
//
// A node that cannot serve requests must not look alive, so the control loop watches the request loops. The users of
// the control loop stop while one of those is stuck.
//
// Thread safety: all methods are thread-safe. The executors must run no more work once this object is destroyed.
#pragma once

#include <atomic>
#include <deque>
#include <vector>

#include "base/io/executor.h"
#include "base/io/task.h"

namespace hansa::io {

inline constexpr Duration loop_check_interval = std::chrono::milliseconds(500);
// A request loop is stuck if it has run no work for this many checks. Counting checks instead of time keeps a pause of
// the whole process from looking like a stuck loop.
inline constexpr int checks_until_stuck = 5;

class ControlLoop {
 public:
  ControlLoop(Executor& executor, const std::vector<Executor*>& request_loops);

  Executor& executor() const { return executor_; }
  bool is_request_loop_stuck() const { return is_stuck_; }

 private:
  struct Watched {
    explicit Watched(Executor& request_loop) : loop(request_loop) {}
    Executor& loop;
    std::atomic<int> missed_checks = 0;
  };
  void check();

  Executor& executor_;
  std::deque<Watched> watched_;
  std::atomic<bool> is_stuck_ = false;
};

// Runs `task` on the control loop, or on the caller's executor if `control` is null. A cancellation of the caller
// reaches the task, and the caller always waits for its end.
Task<void> run_on(const ControlLoop* control, Task<void> task);

}  // namespace hansa::io
