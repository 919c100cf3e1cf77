// The leases of this node, and the timers for the node leases of the others. Private to this module.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "base/mutex.h"
#include "store/meta/log/state_machine.h"

namespace hansa::meta::log {

// Grants the Lease objects that depend on this node's lease. The log learns of one only when a key uses it.
//
// Thread safety: all methods are thread-safe.
class LocalLeases : public std::enable_shared_from_this<LocalLeases> {
 public:
  // `on_release` is called, with a lock held, for each lease that was used.
  LocalLeases(const io::Clock& clock, io::Duration ttl, std::function<void(LeaseId)> on_release)
      : clock_(clock), ttl_(ttl), on_release_(std::move(on_release)) {}

  // Records that a batch of `node_lease` that was sent at `sent` has been applied.
  void renewed(NodeLeaseId node_lease, io::BootTime sent);
  void end_all();  // The node lease has ended, or the store is closed.

  std::unique_ptr<Lease> grant();  // Returns null if the node lease may have expired.
  // Returns false if one of the leases has ended. Otherwise their release will be reported.
  bool use(std::span<const LeaseId> leases);

 private:
  class Granted;
  bool is_alive(LeaseId lease) const;
  void release(LeaseId lease);

  const io::Clock& clock_;
  const io::Duration ttl_;
  const std::function<void(LeaseId)> on_release_;
  mutable Mutex mutex_;
  NodeLeaseId node_lease_ HANSA_GUARDED_BY(mutex_) = 0;
  io::BootTime renewed_ HANSA_GUARDED_BY(mutex_);
  std::uint32_t last_granted_ HANSA_GUARDED_BY(mutex_) = 0;
  std::map<LeaseId, bool> is_used_ HANSA_GUARDED_BY(mutex_);  // Contains the leases that have not ended.
};

// Measures on this node's clock for how long each node lease has not been renewed. Not thread-safe.
class ExpiryTimers {
 public:
  // Returns the operations that end the overdue leases other than `own`, and restarts their timers.
  std::vector<op::ExpireNodeLease> overdue(const State& state, NodeLeaseId own, io::MonotonicTime now);
  // Restarts all timers. During an outage, the other nodes probably could not renew either.
  void reset() { seen_.clear(); }

 private:
  struct Seen {
    std::uint64_t sequence = 0;
    io::MonotonicTime at;
  };
  std::map<NodeLeaseId, Seen> seen_;
};

}  // namespace hansa::meta::log
