// PeerBlobServer answers the peer verbs blob.get, blob.put and blob.receipt (see cluster/peer_dispatch.h).
//
// Two rules prevent deadlocks between members. A blob.get is answered from the local store or from a fetch that is
// already running, and never starts a fetch (T9). A blob.put has its own concurrency limit and never waits for a third
// node (T8).
//
// Thread safety: may be used from the thread of any executor. Must outlive the handlers that serve() registers.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "base/io/semaphore.h"
#include "cluster/peer_dispatch.h"
#include "cluster/replication/blob_wire.h"
#include "cluster/replication/replication_options.h"
#include "cluster/replication/staging_registry.h"
#include "store/blob/fetch/in_flight_fetches.h"

namespace hansa::cluster {

class PeerBlobServer {
 public:
  PeerBlobServer(const ReplicationPorts& ports, const ReplicationOptions& options, StagingRegistry& staging,
                 const blob::InFlightFetches& in_flight);

  // Registers the handlers of the three verbs.
  void serve(PeerDispatch& dispatch);

  // Refuses new bulk transfers for as long as the returned handle exists. A relay holds one while it sends an upload,
  // so that the backfills of peers do not compete with it for bandwidth.
  std::shared_ptr<const void> relaying();

  // Return how many blob.get responses were started from the local store, and from a fetch in progress.
  std::uint64_t served_whole() const { return served_whole_; }
  std::uint64_t served_partial() const { return served_partial_; }

 private:
  io::Task<Result<io::PeerResponse>> on_get(io::PeerRequest request);
  io::Task<Result<io::PeerResponse>> on_put(io::PeerRequest request);
  io::Task<Result<io::PeerResponse>> on_receipt(io::PeerRequest request);
  io::Task<Result<io::PeerResponse>> serve_partial(oci::Digest digest, std::uint64_t offset, wire::GetOptions get);
  io::Task<Result<io::Semaphore::Permit>> acquire_serve_permit(wire::GetOptions get, std::uint64_t size);

  const ReplicationPorts ports_;
  const ReplicationOptions options_;
  StagingRegistry& staging_;
  const blob::InFlightFetches& in_flight_;
  io::Semaphore receives_;
  io::Semaphore serves_;
  io::Semaphore small_serves_;
  io::Semaphore bulk_serves_;
  const std::shared_ptr<std::atomic<int>> active_relays_ = std::make_shared<std::atomic<int>>(0);
  std::atomic<std::uint64_t> served_whole_ = 0;
  std::atomic<std::uint64_t> served_partial_ = 0;
};

}  // namespace hansa::cluster
