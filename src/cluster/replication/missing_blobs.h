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
// Thread safety: not thread-safe. Replicator uses it only on its executor.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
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

class MissingBlobs {
 public:
  struct Blob {
    oci::Digest digest;
    catalog::Revision since = 0;  // The revision that first referenced the blob.
    std::uint64_t size = 0;       // In bytes. 0 means unknown.
  };

  // Adds a pending blob. A blob that is already tracked keeps its state and the older of the two revisions.
  void add_pending(const Blob& blob, io::MonotonicTime now);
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
  bool has_due(io::MonotonicTime now) const;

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
  void forget_unobtainable() { unobtainable_.clear(); }
  bool is_unobtainable(const oci::Digest& digest) const { return unobtainable_.contains(digest); }
  std::uint64_t unobtainable_count() const { return unobtainable_.size(); }
  // Returns true if a blob that was referenced at `revision` is missing although a live member may have it.
  bool lacks_obtainable(catalog::Revision revision) const;

  std::uint64_t pending_count() const { return entries_.size() - exceptions_.size(); }
  std::uint64_t exception_count() const { return exceptions_.size(); }
  std::uint64_t bytes() const { return bytes_; }  // Returns the total size of pending blobs and exceptions.

 private:
  struct Entry {
    catalog::Revision since = 0;
    std::uint64_t size = 0;
    std::optional<io::MonotonicTime> first_attempt;  // Time spent in the queue does not count towards give_up_after.
    io::MonotonicTime due;
    bool is_exception = false;
    bool in_flight = false;
  };
  using Due = std::tuple<io::MonotonicTime, catalog::Revision, oci::Digest>;

  Entry& add(const Blob& blob, io::MonotonicTime now);
  void reschedule(const oci::Digest& digest, Entry& entry, catalog::Revision since, io::MonotonicTime due);
  void make_exception(const oci::Digest& digest, Entry& entry);
  static Due due_of(const oci::Digest& digest, const Entry& entry) { return {entry.due, entry.since, digest}; }

  std::map<oci::Digest, Entry> entries_;
  std::set<Due> queue_;                     // The entries that are not in flight.
  std::multiset<catalog::Revision> since_;  // The revisions of the pending entries.
  std::set<oci::Digest> exceptions_;        // Kept separately, because a new member has millions of entries.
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
