// PeerRecords has one record for each member, including this node: its reported faults, its measured speed, and whether
// it is slow. cluster::SpeedComparison writes the records, and every choice of a member reads them. They only order
// such choices, so safety never depends on them. See docs/design/health.md.
//
// Thread safety: all methods are thread-safe and cheap.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "base/io/clock.h"
#include "base/io/peer_network.h"
#include "base/io/stretch.h"
#include "base/mutex.h"

namespace hansa::io {

// A respect in which a member can be slow.
enum class Resource : std::uint8_t { disk_sync, disk_read, cpu, link, bucket };

// The time that one probe of each resource usually takes. A resource that is not measured is absent.
using Latencies = std::map<Resource, Duration>;

struct PeerRecord {
  bool silent = false;        // Its latest pings have failed. After about ten seconds the other fields are empty.
  bool unready = false;       // A fault that a ready member does not have has made it unready.
  bool cannot_store = false;  // It reports that it cannot keep a replica.
  bool responds = false;      // Its last heartbeat is valid.
  Latencies latencies = {};
  // The resources in which it has been much slower than the other members for some time, each with their latency.
  Latencies slow = {};

  Duration sync_time() const {
    return latencies.contains(Resource::disk_sync) ? latencies.at(Resource::disk_sync) : Duration();
  }
  bool is_slow() const { return !slow.empty(); }
  // Returns true if a late answer is more likely due to load than to a fault.
  bool is_working() const { return responds && !unready; }
  // Returns true if it should get only the work that no other member can do.
  bool is_avoided() const { return is_slow() || unready || silent; }
};

class PeerRecords {
 public:
  using Map = std::map<NodeId, PeerRecord>;

  // Returns an empty record for an unknown member.
  PeerRecord of(const NodeId& id) const {
    const MutexLock guard(mutex_);
    const auto found = records_.find(id);
    return found == records_.end() ? PeerRecord() : found->second;
  }
  Map all() const {
    const MutexLock guard(mutex_);
    return records_;
  }
  bool avoids(const NodeId& id) const {
    const MutexLock guard(mutex_);
    const auto found = records_.find(id);
    return found != records_.end() && found->second.is_avoided();
  }
  bool is_working(const NodeId& id) const {
    const MutexLock guard(mutex_);
    const auto found = records_.find(id);
    return found != records_.end() && found->second.is_working();
  }
  // Returns true if this node is slow. Some other member then responds and is not.
  bool is_self_slow() const {
    const MutexLock guard(mutex_);
    const auto found = records_.find(self_);
    return found != records_.end() && found->second.is_slow();
  }
  // Returns the deadline of a call that waits for fsyncs of the member, and that gets `base` on a fast disk.
  Duration with_syncs(const NodeId& id, Duration base) const {
    const MutexLock guard(mutex_);
    const auto found = records_.find(id);
    if (found == records_.end() || found->second.cannot_store) return base;
    const Duration sync = found->second.sync_time();
    if (found->second.is_slow()) return stretch_for_syncs(base, sync);  // No other member could do the work.
    // If it is the only one with such a disk, that may have just frozen, and the caller should soon try another member.
    Duration others{};
    for (const auto& [other, record] : records_) others = std::max(others, other == id ? others : record.sync_time());
    return stretch_for_syncs(base, std::min(sync, others));
  }
  void replace(NodeId self, Map records) {
    const MutexLock guard(mutex_);
    self_ = std::move(self);
    records_ = std::move(records);
  }

 private:
  mutable Mutex mutex_;
  NodeId self_ HANSA_GUARDED_BY(mutex_);
  Map records_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::io
