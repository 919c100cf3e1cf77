// PeerSelector ranks the other members as targets for new replicas and as sources of fetches.
//
// Live members come first, and among them the least loaded of those that are not avoided (io::PeerRecord). Ties are
// broken at random. A member whose liveness lease has expired comes last but is still tried, because the metadata store
// may be down rather than the member.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "catalog/placement/placement.h"
#include "cluster/replication/peer_hedger.h"
#include "cluster/replication/replication_options.h"

namespace hansa::cluster {

class PeerSelector {
 public:
  // Adds one to the load of a peer for as long as it exists.
  class ActiveSend {
   public:
    ActiveSend(PeerSelector& selector, io::NodeId peer);
    ~ActiveSend();
    ActiveSend(const ActiveSend&) = delete;
    ActiveSend& operator=(const ActiveSend&) = delete;

   private:
    PeerSelector& selector_;
    const io::NodeId peer_;
  };

  explicit PeerSelector(const ReplicationPorts& ports) : ports_(ports) {}

  // Returns the active members of the layout, best first. Only their receipts count towards a quorum. Members that are
  // full, were slow recently, lie outside the placement of `digest` or are backfilling rank behind the other live ones.
  std::vector<MemberState> write_targets(const std::optional<oci::Digest>& digest = std::nullopt);

  struct Sources {
    std::vector<MemberState> members;  // All other members, best first.
    std::size_t likely = 0;            // No member after this many is expected to have the blob.
  };
  // Ranks the members that probably have the blob first. The others follow, because a replica may lie outside every
  // layout that this node knows.
  // With `for_batch`, equally likely members keep their order for a while, so that concurrent reads share a request.
  Sources ranked_sources(const oci::Digest& digest, bool for_batch = false);
  std::vector<MemberState> fetch_sources(const oci::Digest& digest) { return ranked_sources(digest).members; }
  // Returns the other live members that probably have the blob, in an order on which the members agree. The first
  // tracks the blob's chains (chain::Group::trackers()).
  std::vector<std::string> trackers(const oci::Digest& digest);

  // Returns the placement of the newest layout in this node's view.
  Result<std::shared_ptr<const catalog::Placement>> placement();

  // Sends blob.get to the first of `sources`, and to the second if the first byte is late. Moves the one that answered
  // to the front. Fails with the error of the first. The body fails once its sender has stalled or become slow, so that
  // the caller resumes at another source. ErrorCode::too_many, from the call or the body, means that the peer works but
  // is busy, so the caller should ask it again.
  io::Task<Result<io::PeerResponse>> get(std::vector<io::NodeId>& sources, std::string arguments);

  // Gives a penalty to a peer that has delayed a replica. Its own report need not show that, because only the path
  // between the two may be slow.
  void penalise(const io::NodeId& id, io::PeerCause cause, io::Duration time) {
    ports_.catalog.peer_records().penalise(id, cause, ports_.clock.monotonic(), time);
  }
  // Returns true if other peers should get the replicas.
  bool is_slow(const io::NodeId& id) const;
  // See PeerRecords::with_syncs().
  io::Duration with_syncs(const io::NodeId& id, io::Duration base) const {
    return ports_.catalog.peer_records().with_syncs(id, base);
  }

 private:
  std::uint64_t load_of(const MemberState& member) const;

  const ReplicationPorts ports_;
  catalog::PlacementCache placements_;
  PeerHedger gets_{ports_.clock};
  mutable Mutex mutex_;
  std::map<io::NodeId, std::size_t> active_sends_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cluster
