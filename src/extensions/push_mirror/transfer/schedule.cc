#include "extensions/push_mirror/transfer/schedule.h"

#include <algorithm>

#include "base/io/backoff.h"

namespace hansa::push_mirror {

void Schedule::add(const Job& job, bool is_fresh, catalog::PushOrder pushed) {
  const auto [found, is_new] = entries_.try_emplace(job);
  Entry& entry = found->second;
  if (entry.phase == Phase::running) {
    entry.again = true;
    entry.pushed = pushed;
    return;
  }
  if (entry.phase == Phase::delayed) delayed_.erase({entry.time, job});
  // A queued job that changes is moved to the fresh ones, but only once.
  if (is_new || entry.phase == Phase::delayed || (is_fresh && !entry.again))
    queues_.at(is_fresh ? 0 : 1).emplace(pushed, job);
  entry = {.phase = Phase::queued, .again = entry.again || is_fresh, .pushed = pushed};
}

bool Schedule::would_overtake(const Job& job) const {
  return running_backlog_.contains(job) && std::ranges::any_of(running_backlog_, [&](const Job& other) {
           return other.reference && other.repository == job.repository &&
                  entries_.at(other).pushed < entries_.at(job).pushed;
         });
}

void Schedule::end_delays(io::MonotonicTime until) {
  while (!delayed_.empty() && delayed_.begin()->first <= until) {
    Job job = delayed_.extract(delayed_.begin()).value().second;
    Entry& entry = entries_.at(job);
    entry.phase = Phase::queued;
    // A job that keeps failing goes last, so that many of them cannot hold up the others.
    queues_.back().emplace(entry.failures <= 1 ? entry.pushed : catalog::PushOrder{UINT64_MAX, 0}, std::move(job));
  }
}

void Schedule::retry_all() {
  for (auto& [job, entry] : entries_) entry.failures = 0;
  end_delays({io::Duration::max()});
  queues_.back().merge(queues_.front());
}

void Schedule::retry(const Job& job, catalog::PushOrder pushed) {
  add(job, false, pushed);
  queued_retries_.insert(job);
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
    Entry& entry = found->second;
    entry = {.phase = Phase::running, .failures = entry.failures, .time = now, .pushed = entry.pushed};
    if (&queue == &queues_.back()) running_backlog_.insert(job);
    if (queued_retries_.erase(job) != 0) running_retries_.insert(job);
    starts_.insert(now);
    return job;
  }
  return std::nullopt;
}

void Schedule::finish(const Job& job, bool complete, io::MonotonicTime now) {
  const Entry entry = entries_.extract(job).mapped();
  starts_.erase(starts_.find(entry.time));
  running_backlog_.erase(job);
  running_retries_.erase(job);
  if (entry.again) return add(job, true, entry.pushed);
  if (complete) return;
  const io::MonotonicTime due = now + io::doubled(first_job_retry, entry.failures, max_job_retry);
  entries_[job] = {.phase = Phase::delayed, .failures = entry.failures + 1, .time = due, .pushed = entry.pushed};
  delayed_.emplace(due, job);
}

}  // namespace hansa::push_mirror
