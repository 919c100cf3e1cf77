// WorkQueue runs background jobs in order, a few at a time. Each group has its own queue and limits, so that the jobs
// of an upstream that hangs do not delay those of another.
//
// Thread safety: may be used from any executor.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "extensions/mirror/context.h"

namespace hansa::mirror {

inline constexpr std::size_t max_running_jobs = 4;
inline constexpr std::size_t max_queued_jobs = 1024;

class WorkQueue {
 public:
  using Job = std::function<io::Task<void>()>;
  explicit WorkQueue(Context& context) : context_(context) {}

  // Does nothing if a job with this key is queued or running, or if the queue of the group is full.
  void add(const std::string& group, std::string key, Job job) {
    {
      const MutexLock guard(mutex_);
      Group& state = groups_[group];
      if (state.queue.size() >= max_queued_jobs || !keys_.insert(key).second) return;
      state.queue.emplace_back(std::move(key), std::move(job));
      if (state.workers == max_running_jobs) return;
      ++state.workers;
    }
    context_.spawn("mirror job", [this, group] { return work(group); });
  }

 private:
  using Entry = std::pair<std::string, Job>;
  struct Group {
    std::deque<Entry> queue;
    std::size_t workers = 0;
  };

  io::Task<void> work(std::string group) {
    const io::TaskContext& task = co_await io::current_context();
    std::optional<Entry> entry;
    while ((entry = next(group, entry))) {
      if (!task.cancelled()) co_await entry->second();
    }
  }

  std::optional<Entry> next(const std::string& group, const std::optional<Entry>& finished) {
    const MutexLock guard(mutex_);
    if (finished) keys_.erase(finished->first);
    Group& state = groups_[group];
    if (state.queue.empty()) {
      --state.workers;
      return std::nullopt;
    }
    Entry entry = std::move(state.queue.front());
    state.queue.pop_front();
    return entry;
  }

  Context& context_;
  Mutex mutex_;
  std::map<std::string, Group> groups_ HANSA_GUARDED_BY(mutex_);
  std::set<std::string> keys_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::mirror
