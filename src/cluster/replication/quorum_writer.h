// QuorumWriter stores a pushed blob on W members of the layout, where W is the layout's write quorum, and collects
// their receipts. A push commits only with these receipts, so the catalog never references a blob with too few replicas
// (P1, H1, H4). If the layout has several zones, the replicas lie in two of them. They may lie outside the blob's
// placement, because an upload is received and relayed before its digest is known.
//
// Thread safety: may be used from the thread of any executor.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/io/semaphore.h"
#include "cluster/replication/peer_selector.h"
#include "cluster/replication/replication_options.h"
#include "cluster/replication/small_blobs.h"

namespace hansa::cluster {

class QuorumWriter {
 public:
  QuorumWriter(const ReplicationPorts& ports, const ReplicationOptions& options, PeerSelector& selector,
               SmallBlobClient& small_blobs);

  // Returns the local receipt `own` and as many receipts of peers as the quorum needs. Sends the blob from the local
  // store to peers that lack it, and moves on to the next peer if one fails or is late. `relayed` is the receipt of a
  // peer that already received the blob through a relay (relay.h). Contacts no peer if the local replica is a quorum.
  // Fails with ErrorCode::unavailable if too few peers store the blob, or with out_of_space if they are all full.
  io::Task<Result<std::vector<catalog::ReplicaReceipt>>> replicate(
      oci::Digest digest, std::uint64_t size, blob::DurabilityReceipt own,
      std::optional<catalog::ReplicaReceipt> relayed = std::nullopt);
  // Works like replicate() for verified `content` that the local store lacks, so peers store the whole quorum. Also
  // fails with ErrorCode::out_of_space if there are too few peers for that.
  io::Task<Result<std::vector<catalog::ReplicaReceipt>>> replicate_elsewhere(oci::Digest digest,
                                                                             std::shared_ptr<blob::BlobReader> content);

  // Returns the peers to which an upload may be relayed, best first. Returns none if the local replica is a quorum.
  std::vector<io::NodeId> relay_candidates();

  // Records that the peer delayed an upload. For slow_peer_penalty, other peers are preferred for new replicas.
  void note_slow(const io::NodeId& id) {
    selector_.penalise(id, io::PeerCause::slow_relay, options_.slow_peer_penalty);
  }
  bool is_slow(const io::NodeId& id) const { return selector_.is_slow(id); }
  const io::PeerRecords& peer_records() const { return ports_.catalog.peer_records(); }
  bool avoids(const io::NodeId& id) const { return ports_.members.avoids(id); }

 private:
  class Quorum;
  struct Outgoing {
    oci::Digest digest;
    std::uint64_t size = 0;
    std::shared_ptr<blob::BlobReader> content = nullptr;  // Null if the local store has the blob.
  };
  Result<Quorum> begin_quorum();
  io::Task<Result<std::vector<catalog::ReplicaReceipt>>> ask_peers(Quorum quorum, Outgoing blob,
                                                                   std::optional<catalog::ReplicaReceipt> relayed);
  bool is_acceptable(const MemberState& member, const catalog::ReplicaReceipt& receipt) const;
  io::Task<Result<catalog::ReplicaReceipt>> next_receipt(std::vector<MemberState>& targets, Outgoing blob);
  io::Task<Result<catalog::ReplicaReceipt>> receipt_from(io::NodeId peer, Outgoing blob);
  io::Task<Result<catalog::ReplicaReceipt>> send(io::NodeId to, Outgoing blob);

  const ReplicationPorts ports_;
  const ReplicationOptions options_;
  PeerSelector& selector_;
  SmallBlobClient& small_blobs_;
  io::Semaphore sends_;
  PeerHedger hedger_{ports_.clock};
};

}  // namespace hansa::cluster
