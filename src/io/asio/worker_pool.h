// WorkerPool: at most `limit` threads that run blocking work in the order of submission. Threads are started when
// there is work and nobody idle; they live until stop(). Thread-safe.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <thread>
#include <vector>

#include "io/executor.h"
#include "base/mutex.h"

namespace hansa::io::asio {

class WorkerPool {
 public:
  // `name` names the threads (at most 15 characters are shown by the system).
  WorkerPool(std::string name, std::size_t limit);
  ~WorkerPool();
  WorkerPool(const WorkerPool&) = delete;
  WorkerPool& operator=(const WorkerPool&) = delete;

  // After stop(), and while the system gives the pool not a single thread, the work runs at once on the calling thread,
  // so that nobody waits for ever.
  void submit(Work work);
  // Each of its threads gives way (scheduling.h) before its next work.
  void give_way();
  // Runs what was submitted, then ends the threads. Not from one of them. Idempotent.
  void stop();

 private:
  bool start_thread();  // false: the system gives none now; under mutex_
  void run();

  const std::string name_;
  const std::size_t limit_;
  Mutex mutex_;
  ConditionVariable wake_;
  std::deque<Work> queue_;
  std::vector<std::thread> threads_;
  std::size_t idle_ = 0;  // threads inside wake_.wait()
  bool stopping_ = false;
  bool gives_way_ = false;
};

}  // namespace hansa::io::asio
