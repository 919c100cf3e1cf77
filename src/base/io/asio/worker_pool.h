// A pool of at most `limit` threads that run blocking work in FIFO order. A thread is started when work arrives and no
// thread is idle, and it runs until stop(). Thread-safe.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <thread>
#include <vector>

#include "base/io/executor.h"
#include "base/mutex.h"

namespace hansa::io::asio {

class WorkerPool {
 public:
  // `name` becomes the thread name, which the system limits to 15 characters.
  WorkerPool(std::string name, std::size_t limit);
  ~WorkerPool();
  WorkerPool(const WorkerPool&) = delete;
  WorkerPool& operator=(const WorkerPool&) = delete;

  // Queues `work`. After stop(), or if the pool cannot start any thread, runs it on the calling thread so that the
  // caller does not wait forever.
  void submit(Work work);
  // Makes each thread lower its priority (scheduling.h) before it runs its next work item.
  void lower_priority();
  // Runs the queued work and joins the threads. Idempotent. Must not be called from a thread of this pool.
  void stop();

 private:
  // Returns false if the system cannot create a thread.
  bool start_thread() HANSA_REQUIRES(mutex_);
  void run();

  const std::string name_;
  const std::size_t limit_;
  Mutex mutex_;
  ConditionVariable wake_;
  std::deque<Work> queue_ HANSA_GUARDED_BY(mutex_);
  std::vector<std::thread> threads_ HANSA_GUARDED_BY(mutex_);
  std::size_t idle_ HANSA_GUARDED_BY(mutex_) = 0;  // Threads blocked in wake_.wait().
  bool stopping_ HANSA_GUARDED_BY(mutex_) = false;
  bool low_priority_ HANSA_GUARDED_BY(mutex_) = false;
};

}  // namespace hansa::io::asio
