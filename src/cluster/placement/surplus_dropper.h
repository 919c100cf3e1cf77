// SurplusDropper deletes the replicas on this disk that the layout does not assign to this node, once the members of
// their placements, or their substitutes, have confirmed theirs. It learns of such files by listing the disk after each
// layout change, and from every receipt that the disk gives. Under `replicas: all` it only watches the layout.
//
// Thread safety: call run() on the scope's executor. The other methods are thread-safe. The ports must outlive this
// object, and the scope must be closed before it is destroyed.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/io/scope.h"
#include "base/mutex.h"
#include "catalog/placement/placement.h"
#include "cluster/membership/membership.h"
#include "cluster/placement/replica_confirmer.h"
#include "cluster/placement/surplus_replicas.h"

namespace hansa::cluster {

class SurplusDropper {
 public:
  struct Ports {
    ReplicationPorts replication;
    blob::BlobMaintenance& files;
    PeerSelector& selector;
    ReplicaConfirmer& confirmer;
    // Returns false while the view or the data directory cannot be trusted. Runs on a pool thread.
    std::function<bool()> may_delete;
  };
  // A file stays for at least `delay` after its last receipt, because the push that asked for it may still read it.
  SurplusDropper(Ports ports, io::Duration delay) : ports_(std::move(ports)), delay_(delay) {}

  void run(io::TaskScope& scope) { scope.spawn("drop surplus replicas", loop()); }
  // The blob store must call this for every receipt, under the digest's lock and after it has read the receipt's tick.
  void note_receipt(const oci::Digest& digest);

  // Returns the placement as of the last round, which is null before the first one.
  std::shared_ptr<const catalog::Placement> placement() const;
  SurplusReplicas::Totals surplus() const { return surplus_.totals(); }
  SurplusReplicas::Totals dropped() const { return {.blobs = dropped_blobs_, .bytes = dropped_bytes_}; }

 private:
  struct Candidate {
    SurplusReplicas::Attempt attempt;
    std::vector<std::string> to_ask = {};  // The members that have not been asked. The last is next.
    std::vector<catalog::ReplicaReceipt> confirmations = {};
  };

  io::Task<void> loop();
  io::Task<Result<void>> round();
  void adopt(std::shared_ptr<const catalog::Placement> placement);
  io::Task<Result<void>> continue_listing(const catalog::Placement& placement);
  io::Task<Result<std::vector<Candidate>>> select(const catalog::Placement& placement,
                                                  std::vector<SurplusReplicas::Attempt> attempts);
  io::Task<Result<void>> collect_confirmations(const catalog::Placement& placement, std::vector<Candidate>& candidates);
  void turn_to_substitutes(const catalog::Placement& placement, std::vector<Candidate>& candidates) const;
  io::Task<Result<void>> drop_or_postpone(const catalog::Placement& placement, Candidate candidate,
                                          catalog::TickNumber tick);
  const std::string& self() const { return ports_.replication.members.self().value(); }
  io::MonotonicTime now() const { return ports_.replication.clock.monotonic(); }

  const Ports ports_;
  const io::Duration delay_;
  SurplusReplicas surplus_;
  mutable Mutex mutex_;
  std::shared_ptr<const catalog::Placement> placement_ HANSA_GUARDED_BY(mutex_);
  std::atomic<std::uint64_t> dropped_blobs_ = 0;
  std::atomic<std::uint64_t> dropped_bytes_ = 0;

  // The state of the listing, which is used only on the executor.
  bool listing_ = false;
  std::optional<oci::Digest> listed_to_;
  io::MonotonicTime next_listing_;
};

// The rule for dropping a replica that lies outside its blob's placement. docs/design/placement.md explains why it is
// safe. The functions are pure.

// Returns true if member `self` need not keep its replica of the blob once the placement has confirmed theirs. A node
// outside the layout has no surplus, because it is about to join or to leave.
bool is_surplus(const catalog::Placement& placement, std::string_view self, const oci::Digest& digest);

// Returns the blob's placement as computed without the members whose disks are full. It has R members, where R is the
// layout's number of replicas. The result is empty if `self` must not rely on it:
// - A member of the layout is unknown, or fewer than R members are left.
// - `self` is one of the R.
// - Two of them share a zone and none is in the zone of `self`, whose replica thus adds a zone.
std::vector<std::string> substitute_placement(const catalog::Placement& placement, const MemberList& members,
                                              std::string_view self, const oci::Digest& digest);

// Returns true if `self` may drop its replica. Each of the R members of the blob's placement, or else of its substitute
// placement, must be active and must have confirmed it under this layout (replica_confirmer.h), for its registered
// disk. No confirmation may be older than `tick`, which is at least the tick of the newest receipt that `self` has
// given for the blob (H1).
bool may_drop(const catalog::Placement& placement, const MemberList& members, std::string_view self,
              const oci::Digest& digest, const std::vector<catalog::ReplicaReceipt>& confirmations,
              catalog::TickNumber tick);

}  // namespace hansa::cluster
