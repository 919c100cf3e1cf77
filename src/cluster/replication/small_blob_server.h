// SmallBlobServer answers the peer verbs blob.put_many and blob.get_many (see cluster/peer_dispatch.h). Each blob of a
// request succeeds or fails by itself. The handlers never wait for a third node or start a fetch (T8, T9).
//
// Thread safety: may be used from the thread of any executor. Must outlive the handlers that serve() registers.
#pragma once

#include "base/io/semaphore.h"
#include "cluster/peer_dispatch.h"
#include "cluster/replication/replication_options.h"

namespace hansa::cluster {

class SmallBlobServer {
 public:
  SmallBlobServer(const ReplicationPorts& ports, const ReplicationOptions& options);

  void serve(PeerDispatch& dispatch);

 private:
  io::Task<Result<io::PeerResponse>> on_put(io::PeerRequest request);
  io::Task<Result<io::PeerResponse>> on_get(io::PeerRequest request);

  blob::BlobStore& blobs_;
  const ReplicationOptions options_;
  io::Semaphore receives_;
  io::Semaphore serves_;
};

}  // namespace hansa::cluster
