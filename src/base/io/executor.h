// An Executor runs coroutines and timers on one thread and dispatches blocking work to thread pools. The server has one
// executor per core. The simulator runs all executors on a single thread.
//
// Submitted work must not throw. An executor must outlive every task that runs on it.
//
// Thread safety: post() and run_blocking() may be called from any thread, the timer methods only from the executor's
// thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>

#include "base/io/clock.h"

namespace hansa::io {

// Each kind of blocking work has its own bounded thread pool, so that one kind cannot delay another.
enum class Pool : std::uint8_t {
  disk,         // File reads and writes, and hashing of bodies.
  sync,         // fsync and rename, with low concurrency.
  metadata,     // Metadata reads of the node's own work, which may wait a long time for the disk.
  commit,       // Planners of commits and nothing else, so that no read delays a push (P11).
  query,        // Lists, reports and previews that a client asks for. No push or pull may wait for this pool.
  auth,         // Password hashing.
  maintenance,  // Scrubs and sweeps.
  names,        // Host name resolution, which can hang for a long time.
  programs,     // Starting and stopping child processes, and managing their directories.
  probes,       // Measurements of the disk and the CPU, which must not include a wait for other work.
};

using Work = std::move_only_function<void()>;
using TimerId = std::uint64_t;

class Executor {
 public:
  virtual ~Executor() = default;
  // Queues `work` to run on this executor's thread, in FIFO order.
  virtual void post(Work work) = 0;
  // Runs `fire` once on this executor's thread after `delay`.
  virtual TimerId start_timer(Duration delay, Work fire) = 0;
  // Cancels a timer. Does nothing if it has already fired or been cancelled.
  virtual void cancel_timer(TimerId id) = 0;
  // Runs `work` on a thread of `pool`, queueing it if all are busy. The simulator runs it inline after a random delay.
  virtual void run_blocking(Pool pool, Work work) = 0;
  virtual bool on_this_thread() const = 0;
  // Lets a waiting thread run one event of a simulation. Returns false if there is none, or if the executor has a
  // thread of its own.
  virtual bool step() { return false; }

  // Says that the server's time for a shutdown has run out, so that work which delays its cancellation should end. Both
  // methods may be called from any thread.
  void set_stop_overdue() { stop_overdue_ = true; }
  bool is_stop_overdue() const { return stop_overdue_; }

 private:
  std::atomic<bool> stop_overdue_ = false;
};

}  // namespace hansa::io
