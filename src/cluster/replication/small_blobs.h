// Both sides of the transfer of small blobs between members.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "base/io/semaphore.h"
#include "base/mutex.h"
#include "cluster/peer_dispatch.h"
#include "cluster/replication/replication_options.h"

namespace hansa::cluster {

inline constexpr std::uint64_t max_small_blob_size = 64 * 1024;  // bytes

// SmallBlobClient sends small blobs to peers and fetches them from peers. Concurrent transfers with one peer share a
// request (base/io/batcher.h), because a request costs more than the bytes of a small blob.
//
// It is only an optimization. After any failure the caller uses the verbs for single blobs, which have the longer
// timeouts and report the reason. A peer that fails a whole request receives no
// such requests for a while.
//
// Thread safety: may be used from the thread of any executor.
class SmallBlobClient {
 public:
  explicit SmallBlobClient(const ReplicationPorts& ports);
  ~SmallBlobClient();

  // Moves the peer that takes the current batches to the front of `targets`, so that concurrent pushes share a request.
  // `targets` must be equally suitable for the blob, apart from their load, and ordered best first.
  void prefer_current_target(std::span<MemberState> targets);

  // Stores a blob of the local store on the peer. Returns its receipt, or nullopt after a failure or for a larger blob.
  io::Task<std::optional<catalog::ReplicaReceipt>> store(io::NodeId peer, oci::Digest digest, std::uint64_t size);

  // Returns what the peer sends for the blob, without checking the digest, or nullopt as store() does.
  io::Task<std::optional<std::string>> fetch(io::NodeId peer, oci::Digest digest, std::uint64_t size);

 private:
  class Peer;
  Peer& peer_of(const io::NodeId& id);

  const ReplicationPorts ports_;
  Mutex mutex_;
  // One entry per member that this process has exchanged small blobs with. Entries are never removed.
  std::map<io::NodeId, std::unique_ptr<Peer>> peers_ HANSA_GUARDED_BY(mutex_);
  io::NodeId target_ HANSA_GUARDED_BY(mutex_);
  io::MonotonicTime target_until_ HANSA_GUARDED_BY(mutex_);
};

// SmallBlobServer answers the peer verbs blob.put_many and blob.get_many (see cluster/peer_dispatch.h). Each blob of a
// request succeeds or fails by itself. The handlers never wait for a third node or start a fetch (T8, T9).
//
// Thread safety: may be used from the thread of any executor. Must outlive the handlers that serve() registers.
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
