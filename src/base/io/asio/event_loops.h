// The production executors: one Boost.Asio io_context and thread per core, plus the thread pools for blocking work.
// Only `net/http` and this module's .cc files may access the io_context, through base/io/asio/native.h.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>

#include "base/io/clock.h"
#include "base/io/executor.h"
#include "base/io/random.h"
#include "base/io/task.h"

namespace hansa::io {
class ControlLoop;
class HttpClient;
}  // namespace hansa::io

namespace hansa::io::asio {

// The maximum number of threads in each io::Pool.
struct PoolSizes {
  std::size_t disk = 8;
  std::size_t sync = 4;
  std::size_t metadata = 2;
  std::size_t commit = 2;
  std::size_t query = 2;
  std::size_t auth = 2;
  std::size_t maintenance = 1;
  std::size_t names = 4;
  std::size_t programs = 1;
  std::size_t probes = 4;  // One for each kind, because a probe may hang.
};

class Loop;  // Defined in native.h.

// What replaces the threads and the outgoing connections of a server whose extensions run in virtual time.
struct Simulation {
  Executor& executor;
  std::function<std::unique_ptr<HttpClient>()> make_http_client;
};

class EventLoops {
 public:
  // Starts `threads` loops. If `threads` is 0, starts one per core that this process may use.
  explicit EventLoops(std::size_t threads = 0, PoolSizes pools = {});
  // Starts no loop, so loop() must not be called. executor() returns that of the simulation.
  explicit EventLoops(Simulation simulation);
  ~EventLoops();                         // Calls stop().
  const Simulation* simulation() const;  // Returns null in a real server.
  std::size_t size() const;
  Loop& loop(std::size_t index);
  Executor& executor(std::size_t index);
  // Starts one more loop, which size() does not count. Call it at most once, before a server or a client uses the
  // loops.
  void start_control_loop();
  // These return null unless start_control_loop() has been called.
  const ControlLoop* control() const;
  Loop* control_loop();
  // Lowers the CPU priority of the pools that pulls never wait for: sync, metadata, commit, query and maintenance.
  void prioritize_pulls();
  // Runs the work that is already queued and joins all threads. REQUIRES: every TaskScope on these loops is closed.
  void stop();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

std::unique_ptr<Clock> real_clock();
std::unique_ptr<Random> real_random();

// Runs `task` on `executor` and blocks until it ends. Used during startup and shutdown. Must not be called on a loop.
void run_and_wait(Executor& executor, Task<void> task);

// Like run_and_wait(), but polls `stop` on the calling thread every 100 ms and cancels the task when it returns true.
// Still waits for the task to end.
void run_until_stopped(Executor& executor, Task<void> task, const std::function<bool()>& stop);

}  // namespace hansa::io::asio
