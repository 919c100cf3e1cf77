// PlacementService owns and wires the components that a member needs only if each blob is stored on a fixed number of
// members instead of on all (a "layout with a number of replicas"):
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

#include <atomic>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>

#include "base/io/disk.h"
#include "cluster/placement/replica_confirmer.h"
#include "cluster/placement/surplus_dropper.h"
#include "cluster/replication/replicator.h"

namespace hansa::cluster {

// Returns `min_free`, or for 0 the default: 2% of the disk or 1 GiB, whichever is more, but at most a third of it.
std::uint64_t effective_min_free(io::DiskSpace space, std::uint64_t min_free);
// Returns true if fewer than effective_min_free() bytes are free. A disk that `was_full` stays full until a quarter
// more is free, so that the state does not change with every blob: with a limit of 4 GiB, until 5 GiB are free.
bool is_disk_full(io::DiskSpace space, std::uint64_t min_free, bool was_full);

// FreeSpace decides whether this node's disk is full. A full disk still has a reserve for the metadata, for manifests
// and for the uploads that are running. See docs/design/placement.md.
//
// Thread safety: thread-safe. is_full() blocks for one system call.
class FreeSpace {
 public:
  FreeSpace(io::Disk& disk, std::string path, std::uint64_t min_free)
      : disk_(disk), path_(std::move(path)), min_free_(min_free) {}

  // Repeats the previous answer if the free space cannot be determined.
  bool is_full();

 private:
  io::Disk& disk_;
  const std::string path_;
  const std::uint64_t min_free_;
  std::atomic<bool> full_ = false;
};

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
