// Storage moves blobs between this node and its buckets, and keeps a local cache of them (docs/design/bucket.md). It
// has no notion of repositories and reads no metadata: callers say which object they want.
//
// Failures of a bucket are reported as ErrorCode::unavailable, except for its refusals (store/object_store/refusals.h).
// A full or broken cache disk fails no read.
//
// Thread safety: all methods may be called concurrently from any executor. The ports must outlive this object, which
// must outlive its uploads and readers.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/io/peer_network.h"
#include "base/io/peer_records.h"
#include "base/io/random.h"
#include "base/io/scope.h"
#include "base/log.h"
#include "bucket/object.h"
#include "bucket/upload.h"
#include "store/blob/cache/options.h"
#include "store/blob/fetch/fetcher.h"
#include "store/blob/store.h"
#include "store/object_store/object_store.h"

namespace hansa::bucket {

// Handles an object that a read found missing, wrong or unreadable. The handler passes a barrier and reads the record.
// If that still names `object.key`, it marks the record as damaged. It returns another intact object with the same
// digest if there is one, and the read then continues from that.
using DamageHandler = std::function<io::Task<Result<std::optional<Object>>>(Object object)>;

// The nodes with which this one shares its cache. Without a network, it reads only from the bucket.
struct Peers {
  io::PeerNetwork* network = nullptr;
  io::NodeId self = {};
  std::function<std::vector<io::NodeId>()> responding = nullptr;  // The other nodes. Must be thread-safe.
  io::PeerRecords* records = nullptr;                             // May be null.
};

// The verbs of the peer protocol that Storage::handle_peer() serves. See cluster/peer_dispatch.h.
inline constexpr std::string_view cache_find_verb = "cache.find";
inline constexpr std::string_view cache_get_verb = "cache.get";
inline constexpr std::string_view cache_chain_verb = "cache.chain";

struct StoragePorts {
  io::Disk& disk;
  io::Clock& clock;
  io::Random& random;
  Logger& log;
  std::map<std::string, object_store::ObjectStore*> stores;  // By name: "default" and the subPaths routes.
  std::function<std::uint64_t()> current_tick;               // The GC tick of this node's view. Must be thread-safe.
  DamageHandler on_damage;                                   // Called from any executor.
  Peers peers = {};
};

using blob::CacheOptions;

// Sizes are in bytes. Only tests change them.
struct UploadOptions {
  std::uint64_t part_size = 8 * MiB;     // Of the first parts. Later parts of a very large blob are larger.
  std::uint64_t memory = 80 * MiB;       // For the parts that all uploads together receive directly into memory.
  std::uint64_t idle_memory = 24 * MiB;  // The share of `memory` that uploads may keep between requests.
  std::size_t parts_in_flight = 8;       // Per upload.
};

struct StorageOptions {
  std::string cluster_id;
  std::string directory;  // An absolute path for the cache and for temporary files. It is created if it is missing.
  CacheOptions cache = {};
  UploadOptions upload = {};
};

// Totals since the process started, except for the current size of the cache.
struct StorageStats {
  std::uint64_t cache_hits = 0;
  std::uint64_t cache_misses = 0;
  std::uint64_t cache_evictions = 0;
  std::uint64_t cache_errors = 0;  // Disk errors and corrupt files.
  std::uint64_t cache_bytes = 0;
  std::uint64_t cache_files = 0;
  std::uint64_t downloaded_bytes = 0;  // From buckets, for reads.
  std::uint64_t peer_bytes = 0;        // From the caches of other nodes.
  std::uint64_t uploaded_bytes = 0;
  std::uint64_t spilled_bytes = 0;    // Bytes of uploads that passed through the local disk.
  std::uint64_t damaged_objects = 0;  // Reads that found an object missing or wrong.
};

// As the `length` of Storage::open(), selects the rest of the blob.
inline constexpr std::uint64_t to_end = std::numeric_limits<std::uint64_t>::max();
// Clients are redirected to the bucket only for reads of at least this many bytes. A smaller read is not worth the
// additional round trip.
inline constexpr std::uint64_t min_redirect_size = 1 * MiB;
inline constexpr io::Duration presigned_url_lifetime = std::chrono::minutes(20);
inline constexpr io::Duration existence_check_timeout = std::chrono::seconds(2);

class Storage {
 public:
  Storage(StoragePorts ports, StorageOptions options);  // Performs no I/O.
  ~Storage();

  // Loads the index of the cache, and sets the scope in which transfers run. Await it once before any other call.
  // Closing the scope cancels the transfers.
  io::Task<void> start(io::TaskScope& scope);

  // Begins an upload without any I/O. Fails with ErrorCode::unavailable if `store` is not configured.
  Result<std::shared_ptr<Upload>> begin_upload(const std::string& store, oci::Algorithm algorithm);
  // Calls Upload::abort() in the background. The caller must not use the upload any more.
  void start_abort(std::shared_ptr<Upload> upload);
  // Stores content that is in memory, such as a manifest, as a new object. Fails like Upload::finish().
  io::Task<Result<Object>> put(std::string store, oci::Digest digest, std::string content);
  // Tries to delete a new object that no record names. Call it only if no commit that names it can still take effect.
  io::Task<void> discard(Object object);

  // Opens a blob for a caller that intends to read `length` bytes from `offset`. A cached blob needs no request to the
  // bucket. Otherwise the call returns when the first bytes have arrived, so the caller need not call verify(). The
  // caller will then read the `further` spans in their order, so they are fetched at the same time.
  //
  // The reader serves one caller, on the executor that opened it, and read() may return fewer bytes than requested. If
  // the range is the whole blob, the caller must read it in order and to the end, because only the last bytes are
  // withheld until the digest is verified (P4). For any other range, every byte is verified before it is returned, and
  // the caller may also read outside the range. A `length` above the blob's size stands for a range without an end,
  // which waits for a running transfer that is near.
  //
  // Fails with ErrorCode::corrupt (Subject::blob) if the object is missing or wrong and on_damage knows no other, and
  // with ErrorCode::too_many if the queue in which it waits is full or stuck. A read fails with ErrorCode::corrupt if
  // the bytes that the reader has returned may be wrong. For `client`, see blob::SizeQueues::take().
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open(Object object, std::uint64_t offset = 0,
                                                           std::uint64_t length = to_end,
                                                           std::vector<Span> further = {}, std::string client = {});
  // Returns a whole verified blob. The caller must have limited object.size. Fails like open().
  io::Task<Result<std::string>> read(Object object);
  // Returns false if the bucket says that the object is absent, unreadable or of another size. It costs one request.
  // After any other failure, or after existence_check_timeout, it returns true: that says nothing about the object.
  io::Task<bool> may_exist(Object object);
  bool is_cached(const oci::Digest& digest) const;
  // Returns the cache, for blobs from elsewhere. It fails with ErrorCode::out_of_space if a blob does not fit.
  blob::FetchStore& cache();

  // Returns a URL from which anyone can download the object for presigned_url_lifetime. Fails with
  // ErrorCode::unsupported if the credentials cannot sign URLs.
  io::Task<Result<std::string>> presign(Object object);

  // Answers a request of another node for this node's cache.
  io::Task<Result<io::PeerResponse>> handle_peer(io::NodeId from, io::PeerRequest request);

  StorageStats stats() const;

 private:
  struct Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace hansa::bucket
