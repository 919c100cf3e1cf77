// WorkQueue runs background jobs in order, a few at a time.
//
// Thread safety: may be used from any executor.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "mirror/context.h"

namespace hansa::mirror {

inline constexpr std::size_t max_running_jobs = 4;
inline constexpr std::size_t max_queued_jobs = 1024;

class WorkQueue {
 public:
  using Job = std::function<io::Task<void>()>;
  explicit WorkQueue(Context& context) : context_(context) {}

  // Does nothing if a job with this key is queued or running, or if the queue is full.
  void add(std::string key, Job job) {
    {
      const MutexLock guard(mutex_);
      if (queue_.size() >= max_queued_jobs || !keys_.insert(key).second) return;
      queue_.emplace_back(std::move(key), std::move(job));
      if (workers_ == max_running_jobs) return;
      ++workers_;
    }
    context_.spawn("mirror job", [this] { return work(); });
  }

 private:
  using Entry = std::pair<std::string, Job>;

  io::Task<void> work() {
    const io::TaskContext& task = co_await io::current_context();
    std::optional<Entry> entry;
    while ((entry = next(entry))) {
      if (!task.cancelled()) co_await entry->second();
    }
  }

  std::optional<Entry> next(const std::optional<Entry>& finished) {
    const MutexLock guard(mutex_);
    if (finished) keys_.erase(finished->first);
    if (queue_.empty()) {
      --workers_;
      return std::nullopt;
    }
    Entry entry = std::move(queue_.front());
    queue_.pop_front();
    return entry;
  }

  Context& context_;
  Mutex mutex_;
  std::deque<Entry> queue_ HANSA_GUARDED_BY(mutex_);
  std::set<std::string> keys_ HANSA_GUARDED_BY(mutex_);
  std::size_t workers_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::mirror
