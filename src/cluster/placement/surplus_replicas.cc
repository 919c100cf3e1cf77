#include "cluster/placement/surplus_replicas.h"

#include <algorithm>
#include <utility>

#include "base/io/backoff.h"

namespace hansa::cluster {

void SurplusReplicas::add(const blob::StoredBlob& blob, io::MonotonicTime due) {
  const MutexLock lock(mutex_);
  if (entries_.size() >= limit_ && !entries_.contains(blob.digest)) {
    incomplete_ = true;
    return;
  }
  Entry& entry = entries_[blob.digest];
  const std::uint64_t size = std::max(entry.size, blob.size);
  bytes_ += size - entry.size;
  entry = {.size = size, .version = ++versions_, .due = due};
}

std::vector<SurplusReplicas::Attempt> SurplusReplicas::due(io::MonotonicTime now, std::size_t count) const {
  const MutexLock lock(mutex_);
  std::vector<const Entries::value_type*> waiting;
  for (const auto& entry : entries_) {
    if (entry.second.due <= now) waiting.push_back(&entry);
  }
  // The longest wait comes first. Otherwise files that keep failing could starve those with greater digests.
  const auto end = waiting.begin() + static_cast<std::ptrdiff_t>(std::min(count, waiting.size()));
  std::ranges::partial_sort(waiting, end, {},
                            [](const auto* entry) { return std::pair(entry->second.due, entry->second.version); });
  waiting.erase(end, waiting.end());
  std::vector<Attempt> attempts;
  for (const auto* entry : waiting) {
    attempts.push_back(
        {.blob = {.digest = entry->first, .size = entry->second.size}, .version = entry->second.version});
  }
  return attempts;
}

bool SurplusReplicas::is_current(const Attempt& attempt) const {
  const MutexLock lock(mutex_);
  const auto at = entries_.find(attempt.blob.digest);
  return at != entries_.end() && at->second.version == attempt.version;
}

void SurplusReplicas::erase(Entries::iterator at) {
  bytes_ -= at->second.size;
  entries_.erase(at);
}

void SurplusReplicas::remove(const Attempt& attempt) {
  const MutexLock lock(mutex_);
  const auto at = entries_.find(attempt.blob.digest);
  if (at != entries_.end() && at->second.version == attempt.version) erase(at);
}

void SurplusReplicas::postpone(const Attempt& attempt, io::MonotonicTime now) {
  const MutexLock lock(mutex_);
  const auto at = entries_.find(attempt.blob.digest);
  if (at == entries_.end() || at->second.version != attempt.version) return;
  Entry& entry = at->second;
  if (crowded_ && entry.retry_delay == max_drop_retry_delay) {
    incomplete_ = true;
    erase(at);
    return;
  }
  bytes_ = bytes_ - entry.size + attempt.blob.size;
  entry.size = attempt.blob.size;
  entry.due = now + entry.retry_delay;
  entry.retry_delay = io::doubled(entry.retry_delay, 1, max_drop_retry_delay);
}

void SurplusReplicas::clear() {
  const MutexLock lock(mutex_);
  entries_.clear();
  bytes_ = 0;
  incomplete_ = crowded_ = false;
}

void SurplusReplicas::note_incomplete() {
  const MutexLock lock(mutex_);
  incomplete_ = true;
}

bool SurplusReplicas::take_incomplete() {
  const MutexLock lock(mutex_);
  return std::exchange(incomplete_, false);
}

bool SurplusReplicas::wait_for_space() {
  const MutexLock lock(mutex_);
  crowded_ = entries_.size() > limit_ / 2;
  return !crowded_;
}

SurplusReplicas::Totals SurplusReplicas::totals() const {
  const MutexLock lock(mutex_);
  return {.blobs = entries_.size(), .bytes = bytes_};
}

}  // namespace hansa::cluster
