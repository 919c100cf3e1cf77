#include "cluster/replication/missing_blobs.h"

#include <algorithm>
#include <iterator>

#include "base/mutant.h"

namespace hansa::cluster {
namespace {

constexpr io::Duration pace_window = std::chrono::seconds(30);
constexpr io::Duration pace_step = std::chrono::seconds(1);  // between samples

}  // namespace

Missing::Entry& Missing::add(const Blob& blob, io::MonotonicTime now) {
  const auto [at, added] = entries_.try_emplace(blob.digest);
  Entry& entry = at->second;
  if (!added) {
    // Something older names it too: the mark must not pass that either.
    if (blob.since < entry.since) put_off(blob.digest, entry, blob.since, entry.due);
    return entry;
  }
  entry = {.since = blob.since, .size = blob.size, .asked = {}, .due = now};
  bytes_ += blob.size;
  since_.insert(blob.since);
  queue_.insert(due_of(blob.digest, entry));
  return entry;
}

// To another place among what waits.
void Missing::put_off(const oci::Digest& digest, Entry& entry, catalog::Revision since, io::MonotonicTime due) {
  if (!entry.taken) queue_.erase(due_of(digest, entry));
  if (!entry.left_out) {
    since_.erase(since_.find(entry.since));
    since_.insert(since);
  }
  entry.since = since;
  entry.due = due;
  if (!entry.taken) queue_.insert(due_of(digest, entry));
}

void Missing::set_left_out(const oci::Digest& digest, Entry& entry) {
  if (entry.left_out || left_out_.size() >= catalog::max_exceptions) return;
  entry.left_out = true;
  since_.erase(since_.find(entry.since));
  left_out_.insert(digest);
  ++changes_;
}

void Missing::owe(const Blob& blob, io::MonotonicTime now) {
  add(blob, now);
}

void Missing::lose(const Blob& blob, io::MonotonicTime now) {
  Entry& entry = add(blob, now);
  put_off(blob.digest, entry, entry.since, {});  // before all that a newcomer has yet to get
  set_left_out(blob.digest, entry);
}

std::uint64_t Missing::settle(const oci::Digest& digest) {
  const auto at = entries_.find(digest);
  if (at == entries_.end()) return 0;
  const Entry& entry = at->second;
  const std::uint64_t size = entry.size;
  bytes_ -= size;
  if (!entry.taken) queue_.erase(due_of(digest, entry));
  if (entry.left_out) {
    left_out_.erase(digest);
    ++changes_;
  } else {
    since_.erase(since_.find(entry.since));
  }
  entries_.erase(at);
  return size;
}

bool Missing::fail(const oci::Digest& digest, io::MonotonicTime now) {
  const auto at = entries_.find(digest);
  if (at == entries_.end() || !at->second.taken) return false;
  Entry& entry = at->second;
  if (now - entry.asked.value_or(now) >= give_up_after) set_left_out(digest, entry);
  entry.taken = false;
  entry.due = now + (entry.left_out ? retry_left_out : retry_owed);
  queue_.insert(due_of(digest, entry));
  return !entry.left_out;
}

bool Missing::has_due(io::MonotonicTime now) const {
  return !queue_.empty() && std::get<io::MonotonicTime>(*queue_.begin()) <= now;
}

std::optional<oci::Digest> Missing::next(io::MonotonicTime now) {
  if (!has_due(now)) return std::nullopt;
  oci::Digest digest = std::get<oci::Digest>(*queue_.begin());
  queue_.erase(queue_.begin());
  Entry& entry = entries_.at(digest);
  entry.taken = true;
  if (!entry.asked) entry.asked = now;
  return digest;
}

catalog::Revision Missing::covered(catalog::Revision taken) const {
  if (since_.empty() || mutant(Mutant::watermark_before_backfill)) return taken;
  const catalog::Revision oldest = *since_.begin();
  return std::min(taken, oldest == 0 ? 0 : oldest - 1);
}

std::vector<oci::Digest> Missing::left_out() const {
  return {left_out_.begin(), left_out_.end()};
}

catalog::ReplicationWatermark Missing::narrow(catalog::ReplicationWatermark mark) const {
  for (auto& [layout, revision] : mark.at) revision = covered(revision);
  std::vector<oci::Digest> but;
  std::ranges::set_union(mark.but, left_out_, std::back_inserter(but));
  if (but.size() > catalog::max_exceptions) {
    mark.at.clear();
    but = left_out();
  }
  mark.but = std::move(but);
  return mark;
}

void Pace::note(io::MonotonicTime now, std::uint64_t bytes) {
  if (!samples_.empty() && now - samples_.back().when < pace_step) {
    samples_.back().bytes = bytes;
    return;
  }
  samples_.push_back({.when = now, .bytes = bytes});
  while (now - samples_.front().when > pace_window) samples_.pop_front();
}

std::optional<std::chrono::seconds> Pace::left(std::uint64_t bytes) const {
  if (bytes == 0) return std::chrono::seconds(0);
  if (samples_.size() < 2) return std::nullopt;
  const std::uint64_t came = samples_.back().bytes - samples_.front().bytes;
  const auto took = std::chrono::duration<double>(samples_.back().when - samples_.front().when).count();
  if (came == 0) return std::nullopt;
  return std::chrono::seconds(static_cast<std::int64_t>(static_cast<double>(bytes) * took / static_cast<double>(came)) +
                              1);
}

}  // namespace hansa::cluster
