#include "io/asio/worker_pool.h"

#include <pthread.h>

#include <algorithm>
#include <system_error>
#include <utility>

#include "io/asio/scheduling.h"

namespace hansa::io::asio {

WorkerPool::WorkerPool(std::string name, std::size_t limit)
    : name_(std::move(name)), limit_(std::max<std::size_t>(limit, 1)) {}

WorkerPool::~WorkerPool() {
  stop();
}

void WorkerPool::submit(Work work) {
  MutexLock lock(mutex_);
  // An idle thread may be promised to earlier work that it has not taken yet, hence the comparison with the queue.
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

void WorkerPool::give_way() {
  const MutexLock lock(mutex_);
  gives_way_ = true;
}

void WorkerPool::run() {
  bool gave_way = false;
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
      const bool gives_way = gives_way_;
      lock.unlock();
      if (gives_way && !std::exchange(gave_way, true)) asio::give_way();
      work();
    }  // what the work holds is released here, outside the lock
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
