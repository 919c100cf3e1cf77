// ReplicaConfirmer implements both sides of the peer verb blob.confirm, with which a member asks another one about its
// replicas before it drops its own. A confirmation is a receipt with two further conditions: the member has verified
// the file's checksums, and the caller's layout is its newest one.
//
// Thread safety: may be used from the thread of any executor. Must outlive the handler that serve() registers.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "base/io/semaphore.h"
#include "cluster/peer_dispatch.h"
#include "cluster/replication/peer_selector.h"
#include "cluster/replication/replication_options.h"

namespace hansa::cluster {

// Per request. The answer takes up to 220 bytes for each, and a peer's result may have only 10 KiB (net/peer/serve.cc).
inline constexpr std::size_t max_confirmed_blobs = 32;

class ReplicaConfirmer {
 public:
  using Confirmations = std::map<oci::Digest, catalog::ReplicaReceipt>;

  ReplicaConfirmer(const ReplicationPorts& ports, PeerSelector& selector);

  void serve(PeerDispatch& dispatch);

  // Returns the confirmations that `member` gives for some of `blobs`, or the error of the peer call.
  // REQUIRES: at most max_confirmed_blobs blobs.
  io::Task<Result<Confirmations>> ask(io::NodeId member, const catalog::ClusterLayout& layout,
                                      std::vector<blob::StoredBlob> blobs);

 private:
  io::Task<Result<io::PeerResponse>> on_confirm(io::PeerRequest request);
  io::Task<Result<blob::DurabilityReceipt>> confirm(oci::Digest digest);

  const ReplicationPorts ports_;
  PeerSelector& selector_;
  io::Semaphore confirming_;
};

}  // namespace hansa::cluster
