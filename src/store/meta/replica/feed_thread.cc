#include "store/meta/replica/feed_thread.h"

namespace hansa::meta {

FeedThread::FeedThread(bool own) : own_(own) {
  if (own_) thread_ = std::thread([this] { serve(); });
}

FeedThread::~FeedThread() {
  {
    const MutexLock guard(mutex_);
    closing_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void FeedThread::post(io::Work work) {
  {
    const MutexLock guard(mutex_);
    queue_.push_back(std::move(work));
  }
  wake_.notify_one();
}

void FeedThread::serve() {
  while (true) {
    io::Work work;
    {
      MutexLock lock(mutex_);
      while (!(closing_ || !queue_.empty())) wake_.wait(mutex_);
      if (queue_.empty()) return;
      work = std::move(queue_.front());
      queue_.pop_front();
    }
    work();
  }
}

}  // namespace hansa::meta
