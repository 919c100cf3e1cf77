// RemoteBlobs reads the blobs that the layout does not assign to this node. See docs/design/remote-reads.md.
//
// Such a blob never enters the blob store. If a caller reads all of it, it becomes an extra copy in a bounded cache,
// from which concurrent and later callers are served. Ranges, and blobs for which the cache has no space, pass to the
// caller through memory. Whole large blobs come from a chain. An extra copy is not durable, gets no receipt and is not
// counted as a replica.
//
// Thread safety: call run() on the scope's executor. The other methods may be called from any executor. The ports must
// outlive this object, and the scope must be closed before it is destroyed.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "base/io/scope.h"
#include "base/io/semaphore.h"
#include "base/lru.h"
#include "cluster/membership/heartbeat_monitor.h"
#include "cluster/remote/extra_copy_settings.h"
#include "cluster/remote/replica_reader.h"
#include "cluster/replication/member_chains.h"
#include "cluster/routing/redirect_selector.h"
#include "store/blob/cache/cache.h"
#include "store/blob/fetch/loader.h"
#include "store/blob/fetch/size_queues.h"

namespace hansa::cluster {

// Each push asks for its base layers, so without this the questions to peers would grow with the number of pushes.
inline constexpr io::Duration replica_answer_lifetime = std::chrono::seconds(1);
inline constexpr std::size_t max_replica_answers = 4096;
// The reads of one size class that pass from replicas through memory at the same time. Further ones wait. Each occupies
// one of a peer's ReplicationOptions::max_serves for as long as its client reads.
inline constexpr std::size_t max_passing_reads = 256;

class RemoteBlobs {
 public:
  using Opened = Result<std::shared_ptr<blob::BlobReader>>;
  struct Ports {
    catalog::Catalog& catalog;
    const Membership& members;
    const HeartbeatMonitor& heartbeats;
    PeerSelector& selector;
    MemberChains& chains;
    blob::CachePorts cache;
  };
  struct Options {
    std::string directory;  // For the extra copies. It is created when the layout first has a number of replicas.
    ExtraCopySettings copies = {};
    std::uint64_t min_free_space = 0;  // The copies give way before the disk has only this many bytes free.
    io::Duration verify_every = std::chrono::hours(24);
  };
  RemoteBlobs(Ports ports, Options options);

  void run(io::TaskScope& scope);

  // Returns true if the layout in this node's view assigns the blob only to other members, or if this node is full.
  bool is_remote(const oci::Digest& digest);

  struct Read {
    oci::Digest digest;
    std::uint64_t size = 0;  // According to the catalog, or 0 if it is unknown. It is only a hint.
    std::uint64_t offset = 0;
    std::uint64_t length = 0;  // May reach past the end.
    bool may_stream = true;    // False if the caller expects every read to fill its buffer.
    std::string client = {};   // See blob::SizeQueues::take().

    bool is_whole() const { return offset == 0 && length >= size; }
    // Returns true for "bytes=N-" after the start: a later piece of a pull, or the rest of an interrupted one.
    bool continues_pull() const { return offset > 0 && length > size; }
  };
  // Opens the blob. A read of a large blob may fail later if its digest does not match (H11). Fails with
  // ErrorCode::unavailable if no member supplies the blob.
  io::Task<Opened> open(Read read);
  // Like open(), but neither uses nor makes an extra copy. The blob need not be remote.
  io::Task<Opened> open_replica(Read read);
  // Returns true if another member has a replica. An extra copy does not count. A positive answer is reused for
  // replica_answer_lifetime, unless a read of the blob fails here.
  io::Task<Result<bool>> has_replica(oci::Digest digest);
  // Returns true if every other member has answered that it has no replica.
  io::Task<Result<bool>> all_peers_lack(oci::Digest digest);

  std::uint64_t received_bytes() const { return replicas_.received_bytes; }  // Since the process started.
  std::uint64_t copy_bytes() const { return cache_.index().bytes(); }

 private:
  class Origin;

  io::Task<void> maintain_copies();
  io::Task<Opened> open_copy(Read read);
  bool needs_stripes(const oci::Digest& digest, std::uint64_t size);
  blob::Load load_of(const Read& read);

  const Ports ports_;
  const Options options_;
  ReplicaReader::Context replicas_;
  blob::Cache cache_;
  blob::Loader loader_;
  io::Semaphore large_fills_;
  io::Semaphore small_fills_;
  blob::SizeQueues passing_{"passing blobs from replicas to clients", max_passing_reads};
  PullDemand range_demand_;
  PullDemand whole_demand_;  // Of large blobs that have no complete copy yet.
  LruCache<oci::Digest, io::BootTime> replica_seen_at_{{.weight = max_replica_answers}};
  std::atomic<bool> loaded_ = false;  // Loading removes temporary files, so no fill may begin earlier.
};

}  // namespace hansa::cluster
