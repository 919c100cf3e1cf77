// PlacementService owns and wires the components that a member needs only under a layout with a number of replicas:
//
//   ReplicaConfirmer   confirms replicas to other members, and asks for their confirmations
//   SurplusDropper     drops the replicas that lie outside their placements
//   FreeSpace          decides whether this disk takes new replicas
//
// See docs/design/placement.md.
//
// Thread safety: call run() on the scope's executor. The other methods are thread-safe. The ports must outlive this
// object, and this object must outlive the replicator and the handlers that it has been attached to.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "cluster/placement/free_space.h"
#include "cluster/placement/replica_confirmer.h"
#include "cluster/placement/surplus_dropper.h"
#include "cluster/replication/replicator.h"

namespace hansa::cluster {

class PlacementService {
 public:
  struct Ports {
    ReplicationPorts replication;
    blob::BlobMaintenance& files;
    PeerSelector& selector;
    io::Disk& disk;
    std::function<bool()> may_delete;  // See SurplusDropper::Ports.
  };
  struct Options {
    std::string root;                  // The data directory.
    std::uint64_t min_free_space = 0;  // See is_disk_full().
    io::Duration drop_delay{};         // See SurplusDropper.
  };
  PlacementService(const Ports& ports, const Options& options);

  // Sets the ports through which the replicator learns of full members.
  void attach(Replicator::Ports& replicator);
  void serve(PeerDispatch& dispatch) { confirmer_.serve(dispatch); }
  void run(io::TaskScope& scope) { dropper_.run(scope); }
  void note_receipt(const oci::Digest& digest) { dropper_.note_receipt(digest); }

  // Fills in the figures that the replicator does not know.
  void add_progress(ReplicationProgress& progress);

 private:
  std::set<std::string> full_members() const;
  std::set<std::string> live_peers() const;
  io::Task<Result<io::PeerResponse>> ask_for_receipt(std::string member, const oci::Digest& digest);
  io::Task<bool> member_lacks(std::string member, oci::Digest digest);
  io::Task<bool> member_has(std::string member, oci::Digest digest);

  const ReplicationPorts ports_;
  FreeSpace space_;
  ReplicaConfirmer confirmer_;
  SurplusDropper dropper_;
};

}  // namespace hansa::cluster
