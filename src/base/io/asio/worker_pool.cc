#include "base/io/asio/worker_pool.h"

#include <pthread.h>

#include <algorithm>
#include <system_error>
#include <utility>

#include "base/io/asio/scheduling.h"

namespace hansa::io::asio {

WorkerPool::WorkerPool(std::string name, std::size_t limit)
    : name_(std::move(name)), limit_(std::max<std::size_t>(limit, 1)) {}

WorkerPool::~WorkerPool() {
  stop();
}

void WorkerPool::submit(Work work) {
  MutexLock lock(mutex_);
  // Compare with the queue length, because idle threads may be about to take earlier work.
  const bool wanted = !stopping_ && queue_.size() >= idle_ && threads_.size() < limit_;
  const bool started = wanted && start_thread();
  if (stopping_ || threads_.empty()) {
    lock.unlock();
    work();
    return;
  }
  queue_.push_back(std::move(work));
  lock.unlock();
  if (!started) wake_.notify_one();
}

bool WorkerPool::start_thread() {
  try {
    threads_.emplace_back([this] { run(); });
  } catch (const std::system_error&) {
    return false;
  }
  pthread_setname_np(threads_.back().native_handle(), name_.c_str());
  return true;
}

void WorkerPool::lower_priority() {
  const MutexLock lock(mutex_);
  low_priority_ = true;
}

void WorkerPool::run() {
  bool lowered = false;
  MutexLock lock(mutex_);
  for (;;) {
    while (queue_.empty()) {
      if (stopping_) return;
      ++idle_;
      wake_.wait(mutex_);
      --idle_;
    }
    {
      Work work = std::move(queue_.front());
      queue_.pop_front();
      const bool low_priority = low_priority_;
      lock.unlock();
      if (low_priority && !std::exchange(lowered, true)) asio::lower_priority();
      work();
    }  // Destroys the work item outside the lock.
    lock.lock();
  }
}

void WorkerPool::stop() {
  std::vector<std::thread> threads;
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
    threads.swap(threads_);
  }
  wake_.notify_all();
  for (auto& thread : threads) thread.join();
}

}  // namespace hansa::io::asio
