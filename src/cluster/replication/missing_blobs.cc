#include "cluster/replication/missing_blobs.h"

#include <algorithm>
#include <iterator>

#include "base/mutant.h"

namespace hansa::cluster {
namespace {

constexpr io::Duration throughput_window = std::chrono::seconds(30);
constexpr io::Duration throughput_sample_interval = std::chrono::seconds(1);  // The minimum time between samples.

}  // namespace

MissingBlobs::Entry* MissingBlobs::add(const Blob& blob, io::MonotonicTime now, std::size_t limit) {
  if (const auto at = entries_.find(blob.digest); at != entries_.end()) {
    // An older revision also references the blob, so the watermark must stay below that one.
    if (blob.since < at->second.since) reschedule(blob.digest, at->second, blob.since, at->second.due);
    return &at->second;
  }
  // The blob may be one of those that the pass looks for. Only the end of the pass proves that none is left.
  if (awaited_.count > 1) --awaited_.count;
  awaited_.bytes -= std::min(awaited_.bytes, blob.size);
  if (since_.size() >= limit) {
    omit(blob.since, blob.size);
    return nullptr;
  }
  Entry& entry = entries_[blob.digest];
  entry = {.since = blob.since, .size = blob.size, .first_attempt = {}, .due = now};
  bytes_ += blob.size;
  since_.insert(blob.since);
  queue_.insert(due_of(blob.digest, entry));
  return &entry;
}

void MissingBlobs::omit(catalog::Revision since, std::uint64_t size) {
  ++omitted_.count;
  omitted_.bytes += size;
  omitted_.since = std::min(omitted_.since, since);
}

void MissingBlobs::begin_pass() {
  awaited_.count += omitted_.count;
  awaited_.bytes += omitted_.bytes;
  awaited_.since = std::min(awaited_.since, omitted_.since);
  omitted_ = {};
}

bool MissingBlobs::needs_pass() const {
  if (awaits_pass_end() || omitted_.count == 0) return false;
  return omits_obtainable() ? has_space() : since_.empty();
}

// Changes the sort keys of an entry and updates the indexes.
void MissingBlobs::reschedule(const oci::Digest& digest, Entry& entry, catalog::Revision since, io::MonotonicTime due) {
  if (!entry.in_flight) queue_.erase(due_of(digest, entry));
  if (!entry.is_exception) {
    since_.erase(since_.find(entry.since));
    since_.insert(since);
  }
  entry.since = since;
  entry.due = due;
  if (!entry.in_flight) queue_.insert(due_of(digest, entry));
}

void MissingBlobs::make_exception(const oci::Digest& digest, Entry& entry) {
  if (entry.is_exception || exceptions_.size() >= catalog::max_exceptions) return;
  entry.is_exception = true;
  since_.erase(since_.find(entry.since));
  exceptions_.insert(digest);
  ++changes_;
}

void MissingBlobs::add_pending(const Blob& blob, io::MonotonicTime now, bool by_scan) {
  add(blob, now, by_scan ? limit_ / 2 : limit_);
}

bool MissingBlobs::holds_back(const oci::Digest& digest, catalog::Revision revision) const {
  const auto at = entries_.find(digest);
  return at != entries_.end() && !at->second.is_exception && at->second.since <= revision;
}

void MissingBlobs::add_lost(const Blob& blob, io::MonotonicTime now) {
  const bool becomes_exception = exceptions_.size() < catalog::max_exceptions;
  Entry* const entry = add(blob, now, becomes_exception ? limit_ + 1 : limit_);
  if (entry == nullptr) return;
  reschedule(blob.digest, *entry, entry->since, {});  // Queue it ahead of the backlog of a new member.
  make_exception(blob.digest, *entry);
}

std::uint64_t MissingBlobs::remove(const oci::Digest& digest) {
  const auto at = entries_.find(digest);
  if (at == entries_.end()) return 0;
  const Entry& entry = at->second;
  const std::uint64_t size = entry.size;
  bytes_ -= size;
  if (!entry.in_flight) queue_.erase(due_of(digest, entry));
  if (entry.is_exception) {
    exceptions_.erase(digest);
    ++changes_;
  } else {
    since_.erase(since_.find(entry.since));
  }
  unobtainable_.erase(digest);
  entries_.erase(at);
  return size;
}

void MissingBlobs::remove_if(const std::function<bool(const oci::Digest&)>& unwanted) {
  for (auto at = entries_.begin(); at != entries_.end();) {
    const oci::Digest digest = (at++)->first;
    if (unwanted(digest)) remove(digest);
  }
}

bool MissingBlobs::fail(const oci::Digest& digest, io::MonotonicTime now) {
  const auto at = entries_.find(digest);
  if (at == entries_.end() || !at->second.in_flight) return false;
  Entry& entry = at->second;
  const bool is_overdue = now - entry.first_attempt.value_or(now) >= give_up_after;
  if (is_overdue) make_exception(digest, entry);
  // Blobs that keep failing give up their entries, because they would otherwise prevent the fetch of the omitted ones.
  if (is_overdue && !entry.is_exception && !has_space() && omits_obtainable()) {
    omit(entry.since, entry.size);
    if (is_unobtainable(digest)) ++omitted_.unobtainable;
    remove(digest);
    return true;
  }
  entry.in_flight = false;
  entry.due = now + (entry.is_exception ? exception_retry_delay : pending_retry_delay);
  queue_.insert(due_of(digest, entry));
  return !entry.is_exception;
}

void MissingBlobs::mark_unobtainable(const oci::Digest& digest) {
  if (entries_.contains(digest)) unobtainable_.insert(digest);
}

void MissingBlobs::forget_unobtainable() {
  unobtainable_.clear();
  omitted_.unobtainable = 0;
}

bool MissingBlobs::lacks_obtainable(catalog::Revision revision) const {
  if (omits_obtainable() && std::min(omitted_.since, awaited_.since) <= revision) return true;
  if (unobtainable_.size() == entries_.size()) return false;
  return std::ranges::any_of(
      entries_, [&](const auto& entry) { return entry.second.since <= revision && !is_unobtainable(entry.first); });
}

bool MissingBlobs::has_due(io::MonotonicTime now) const {
  return !queue_.empty() && std::get<io::MonotonicTime>(*queue_.begin()) <= now;
}

std::optional<oci::Digest> MissingBlobs::next(io::MonotonicTime now) {
  if (!has_due(now)) return std::nullopt;
  oci::Digest digest = std::get<oci::Digest>(*queue_.begin());
  queue_.erase(queue_.begin());
  Entry& entry = entries_.at(digest);
  entry.in_flight = true;
  if (!entry.first_attempt) entry.first_attempt = now;
  return digest;
}

catalog::Revision MissingBlobs::covered(catalog::Revision limit) const {
  if (pending_count() == 0 || mutant(Mutant::watermark_before_backfill)) return limit;
  catalog::Revision oldest = std::min(omitted_.since, awaited_.since);
  if (!since_.empty()) oldest = std::min(oldest, *since_.begin());
  return std::min(limit, oldest == 0 ? 0 : oldest - 1);
}

std::vector<oci::Digest> MissingBlobs::exceptions() const {
  return {exceptions_.begin(), exceptions_.end()};
}

catalog::ReplicationWatermark MissingBlobs::narrow(catalog::ReplicationWatermark watermark) const {
  for (auto& [layout, revision] : watermark.at) revision = covered(revision);
  std::vector<oci::Digest> merged;
  std::ranges::set_union(watermark.exceptions, exceptions_, std::back_inserter(merged));
  if (merged.size() > catalog::max_exceptions) {
    watermark.at.clear();
    merged = exceptions();
  }
  watermark.exceptions = std::move(merged);
  return watermark;
}

void ThroughputEstimator::note(io::MonotonicTime now, std::uint64_t bytes) {
  if (!samples_.empty() && now - samples_.back().when < throughput_sample_interval) {
    samples_.back().bytes = bytes;
    return;
  }
  samples_.push_back({.when = now, .bytes = bytes});
  while (now - samples_.front().when > throughput_window) samples_.pop_front();
}

std::optional<std::chrono::seconds> ThroughputEstimator::time_for(std::uint64_t bytes) const {
  if (bytes == 0) return std::chrono::seconds(0);
  if (samples_.size() < 2) return std::nullopt;
  const std::uint64_t fetched = samples_.back().bytes - samples_.front().bytes;
  const auto elapsed = std::chrono::duration<double>(samples_.back().when - samples_.front().when).count();
  if (fetched == 0) return std::nullopt;
  return std::chrono::seconds(
      static_cast<std::int64_t>(static_cast<double>(bytes) * elapsed / static_cast<double>(fetched)) + 1);
}

}  // namespace hansa::cluster
