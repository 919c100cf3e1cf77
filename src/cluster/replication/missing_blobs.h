// MissingBlobs tracks the blobs that the catalog references but this disk lacks, and schedules their backfill. It does
// no I/O. Each missing blob is in one of two states:
//
//   pending    The watermark stays below the revision that first referenced the blob.
//   exception  The watermark may pass that revision, but lists the blob as an exception. A blob becomes an exception if
//              it was on this disk and was lost, or if it still cannot be fetched give_up_after after the first
//              attempt.
//
// Blobs in both states are fetched, and failed fetches are retried after a delay.
//
// A new member lacks millions of blobs, so only a limited number of pending ones have an entry. The others are
// *omitted*: they are counted and hold the watermark back, but their digests are forgotten. The caller finds them again
// in a *pass*, during which it adds every referenced blob that the disk lacks.
//
// Thread safety: not thread-safe. Replicator uses it only on its executor.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "base/io/clock.h"
#include "base/oci/digest.h"
#include "catalog/records/member_records.h"

namespace hansa::cluster {

inline constexpr io::Duration give_up_after = std::chrono::seconds(60);
inline constexpr io::Duration pending_retry_delay = std::chrono::seconds(1);
inline constexpr io::Duration exception_retry_delay = std::chrono::seconds(60);
inline constexpr std::size_t max_pending_blobs = 100'000;

class MissingBlobs {
 public:
  struct Blob {
    oci::Digest digest;
    catalog::Revision since = 0;  // The revision that first referenced the blob.
    std::uint64_t size = 0;       // In bytes. 0 means unknown.
  };

  // `limit` is the number of pending blobs that have an entry. REQUIRES: it is at least 2.
  explicit MissingBlobs(std::size_t limit = max_pending_blobs) : limit_(limit) {}

  // Adds a pending blob. A blob that is already tracked keeps its state and the older of the two revisions.
  // A blob that a scan has found gets an entry only if has_space().
  void add_pending(const Blob& blob, io::MonotonicTime now, bool by_scan = false);
  // Returns true if the blob has an entry that holds the watermark below `revision`.
  bool holds_back(const oci::Digest& digest, catalog::Revision revision) const;
  // Adds a blob that the watermark wrongly claims, as an exception that is fetched first. If the list of exceptions is
  // full, the blob is pending instead, which lowers the watermark.
  void add_lost(const Blob& blob, io::MonotonicTime now);
  // Removes a blob that has arrived or is no longer referenced. Returns its size, or 0 if that is unknown.
  std::uint64_t remove(const oci::Digest& digest);
  // Removes the blobs for which `unwanted` returns true.
  void remove_if(const std::function<bool(const oci::Digest&)>& unwanted);
  // Records a failed fetch and schedules a retry. Returns true if the blob is still pending.
  bool fail(const oci::Digest& digest, io::MonotonicTime now);
  // Returns a blob that is due for a fetch. The blob is not returned again until fail() is called for it.
  std::optional<oci::Digest> next(io::MonotonicTime now);
  std::uint64_t size_of(const oci::Digest& digest) const { return entries_.at(digest).size; }  // Of such a blob.
  bool contains(const oci::Digest& digest) const { return entries_.contains(digest); }
  bool has_due(io::MonotonicTime now) const;

  // end_pass() forgets the blobs that were omitted before begin_pass(). A pass may be abandoned and begun again.
  void begin_pass();
  void end_pass() { awaited_ = {}; }
  bool awaits_pass_end() const { return awaited_.count != 0; }
  bool needs_pass() const;  // Returns true if a new pass would find blobs that are worth a fetch now.
  // Returns true if a pass should add more. Half of the entries stay free for new pushes.
  bool has_space() const { return since_.size() < limit_ / 2; }

  // Returns the highest revision, up to `limit`, whose blobs are not pending.
  catalog::Revision covered(catalog::Revision limit) const;
  // Returns the exceptions in ascending order. There are at most catalog::max_exceptions.
  std::vector<oci::Digest> exceptions() const;
  // Returns a counter that increases whenever the exceptions change.
  std::uint64_t exception_changes() const { return changes_; }
  // Returns `watermark` reduced by all missing blobs. The result never claims a blob that `watermark` did not claim,
  // even if that blob has arrived since.
  catalog::ReplicationWatermark narrow(catalog::ReplicationWatermark watermark) const;

  // Records that no live member has a missing blob. forget_unobtainable() withdraws all these records.
  void mark_unobtainable(const oci::Digest& digest);
  void forget_unobtainable();
  bool is_unobtainable(const oci::Digest& digest) const { return unobtainable_.contains(digest); }
  std::uint64_t unobtainable_count() const { return unobtainable_.size() + omitted_.unobtainable; }
  // Returns true if a blob that was referenced at `revision` is missing although a live member may have it.
  bool lacks_obtainable(catalog::Revision revision) const;

  // pending_count() and bytes() include the omitted blobs, for which they are estimates.
  std::uint64_t pending_count() const { return since_.size() + omitted_.count + awaited_.count; }
  std::uint64_t exception_count() const { return exceptions_.size(); }
  // Returns the total size of pending blobs and exceptions.
  std::uint64_t bytes() const { return bytes_ + omitted_.bytes + awaited_.bytes; }

 private:
  struct Entry {
    catalog::Revision since = 0;
    std::uint64_t size = 0;
    std::optional<io::MonotonicTime> first_attempt;  // Time spent in the queue does not count towards give_up_after.
    io::MonotonicTime due;
    bool is_exception = false;
    bool in_flight = false;
  };
  struct Omitted {
    std::uint64_t count = 0;
    std::uint64_t bytes = 0;
    std::uint64_t unobtainable = 0;                                           // A part of `count`.
    catalog::Revision since = std::numeric_limits<catalog::Revision>::max();  // The oldest of them.
  };
  using Due = std::tuple<io::MonotonicTime, catalog::Revision, oci::Digest>;

  // Returns null if the blob is omitted, which happens if `limit` pending blobs have an entry.
  Entry* add(const Blob& blob, io::MonotonicTime now, std::size_t limit);
  void omit(catalog::Revision since, std::uint64_t size);
  bool omits_obtainable() const { return awaits_pass_end() || omitted_.count > omitted_.unobtainable; }
  void reschedule(const oci::Digest& digest, Entry& entry, catalog::Revision since, io::MonotonicTime due);
  void make_exception(const oci::Digest& digest, Entry& entry);
  static Due due_of(const oci::Digest& digest, const Entry& entry) { return {entry.due, entry.since, digest}; }

  std::size_t limit_;
  Omitted awaited_;  // Omitted before the running pass began.
  Omitted omitted_;  // Omitted since the last pass began.
  std::map<oci::Digest, Entry> entries_;
  std::set<Due> queue_;                     // The entries that are not in flight.
  std::multiset<catalog::Revision> since_;  // The revisions of the pending entries.
  std::set<oci::Digest> exceptions_;        // Kept separately, because a new member has many entries.
  std::set<oci::Digest> unobtainable_;
  std::uint64_t bytes_ = 0;
  std::uint64_t changes_ = 0;
};

// Estimates the remaining time of a backfill from its recent throughput.
class ThroughputEstimator {
 public:
  // Records the total number of bytes fetched so far.
  void note(io::MonotonicTime now, std::uint64_t bytes);
  // Returns the time needed for `bytes` more bytes, or nullopt if nothing was fetched recently.
  std::optional<std::chrono::seconds> time_for(std::uint64_t bytes) const;

 private:
  struct Sample {
    io::MonotonicTime when;
    std::uint64_t bytes = 0;
  };
  std::deque<Sample> samples_;
};

}  // namespace hansa::cluster
