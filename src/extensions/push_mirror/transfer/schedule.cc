#include "extensions/push_mirror/transfer/schedule.h"

#include <algorithm>
#include <limits>

#include "base/io/backoff.h"

namespace hansa::push_mirror {

void Schedule::add(const Job& job, bool is_fresh, catalog::Revision pushed) {
  const auto [found, is_new] = entries_.try_emplace(job);
  Entry& entry = found->second;
  if (entry.phase == Phase::running) {
    entry.again = true;
    return;
  }
  if (entry.phase == Phase::delayed) delayed_.erase({entry.time, job});
  // A queued job that changes is moved to the fresh ones, but only once.
  if (is_new || entry.phase == Phase::delayed || (is_fresh && !entry.again))
    queues_.at(is_fresh ? 0 : 1).emplace(is_fresh ? 0 : pushed, job);
  entry = {.phase = Phase::queued, .again = entry.again || is_fresh};
}

void Schedule::end_delays(io::MonotonicTime until) {
  while (!delayed_.empty() && delayed_.begin()->first <= until) {
    Job job = delayed_.extract(delayed_.begin()).value().second;
    entries_.at(job).phase = Phase::queued;
    queues_.back().emplace(std::numeric_limits<catalog::Revision>::max(), std::move(job));
  }
}

void Schedule::retry_all() {
  for (auto& [job, entry] : entries_) entry.failures = 0;
  end_delays({io::Duration::max()});
}

std::optional<Job> Schedule::start(io::MonotonicTime now) {
  end_delays(now);
  const auto recent = std::ranges::count_if(starts_, [now](io::MonotonicTime at) { return now - at < slow_job_time; });
  if (std::cmp_greater_equal(recent, concurrency_) || starts_.size() >= concurrency_ * slow_job_factor) {
    return std::nullopt;
  }
  while (!queues_.front().empty() || !queues_.back().empty()) {
    auto& queue = queues_.at(turn_++ % queues_.size());
    if (queue.empty()) continue;
    Job job = std::move(queue.extract(queue.begin()).mapped());
    const auto found = entries_.find(job);
    if (found == entries_.end() || found->second.phase != Phase::queued) continue;
    found->second = {.phase = Phase::running, .failures = found->second.failures, .time = now};
    starts_.insert(now);
    return job;
  }
  return std::nullopt;
}

void Schedule::finish(const Job& job, bool complete, io::MonotonicTime now) {
  const Entry entry = entries_.extract(job).mapped();
  starts_.erase(starts_.find(entry.time));
  if (entry.again) return add(job, true);
  if (complete) return;
  const io::MonotonicTime due = now + io::doubled(first_job_retry, entry.failures, max_job_retry);
  entries_[job] = {.phase = Phase::delayed, .failures = entry.failures + 1, .time = due};
  delayed_.emplace(due, job);
}

}  // namespace hansa::push_mirror
