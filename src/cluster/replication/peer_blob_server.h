// PeerBlobServer answers the peer verbs blob.get, blob.put and blob.receipt (see cluster/peer_dispatch.h).
//
// Two rules prevent deadlocks between members. A blob.get is answered from the local store, and never starts or
// awaits a fetch (T9). A blob.put has its own concurrency limit and never waits for a third node (T8).
//
// Thread safety: may be used from the thread of any executor. Must outlive the handlers that serve() registers.
#pragma once

#include "base/io/semaphore.h"
#include "cluster/peer_dispatch.h"
#include "cluster/replication/replication_options.h"
#include "cluster/replication/staging_registry.h"

namespace hansa::cluster {

class PeerBlobServer {
 public:
  PeerBlobServer(const ReplicationPorts& ports, const ReplicationOptions& options, StagingRegistry& staging);

  // Registers the handlers of the three verbs.
  void serve(PeerDispatch& dispatch);

 private:
  io::Task<Result<io::PeerResponse>> on_get(io::PeerRequest request);
  io::Task<Result<io::PeerResponse>> on_put(io::PeerRequest request);
  io::Task<Result<io::PeerResponse>> on_receipt(io::PeerRequest request);

  const ReplicationPorts ports_;
  const ReplicationOptions options_;
  StagingRegistry& staging_;
  io::Semaphore receives_;
  io::Semaphore serves_;
  io::Semaphore small_serves_;
};

}  // namespace hansa::cluster
