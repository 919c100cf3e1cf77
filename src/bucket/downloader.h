// Downloader chooses where a read gets its bytes: from the cache, from a fill of the cache, or past the cache, and for
// the last two from a peer or from the bucket. See Storage::open() for the contract. Private to this module.
// Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/io/semaphore.h"
#include "base/lru.h"
#include "base/memory_limit.h"
#include "bucket/checksums.h"
#include "bucket/environment.h"
#include "bucket/fill.h"
#include "bucket/prefetcher.h"
#include "store/blob/cache/cache.h"
#include "store/blob/fetch/fetcher.h"
#include "store/blob/fetch/size_queues.h"
#include "store/blob/store.h"

namespace hansa::bucket {

// The reads of one size class that bypass the cache at the same time. Further ones wait. Each needs a third of a MiB in
// addition to max_prefetch_memory, except that a blob of up to max_small_size is held whole.
inline constexpr std::size_t max_direct_reads = 128;
inline constexpr std::size_t max_direct_small_reads = 32;
// The memory for verifying ranges of fills, in bytes. Further readers verify one chunk at a time.
inline constexpr std::uint64_t max_range_memory = 16 * MiB;
// The objects without checksums that are being hashed at the same time, because the cache cannot take them.
inline constexpr std::size_t max_hashed_objects = 64;
inline constexpr std::size_t max_read_histories = 4096;

class Downloader {
 public:
  Downloader(Environment& environment, blob::Cache& cache, Fills& fills);
  void run(io::TaskScope& scope) { hashes_.run(scope); }

  // REQUIRES: there is a first span, and it lies within the object.
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open(Object object, std::vector<Span> spans, bool open_ended,
                                                           std::string client);

 private:
  class BucketOrigin;
  class Reader;
  using ReaderPointer = std::shared_ptr<blob::BlobReader>;

  // What a caller wants, and where it currently reads from.
  struct Read {
    Object object;  // Is replaced if it turns out to be damaged.
    std::vector<Span> spans;
    std::string client;
    bool whole = false;       // Permits a sequential reader.
    bool open_ended = false;  // The only span has no end, so the client may read just a piece of it.
    bool may_use_cache = true;
    int recoveries = 0;

    enum class From : std::uint8_t { cache, fill, origin };
    From from = From::cache;
    std::shared_ptr<Origin> origin = nullptr;  // Null for From::cache.
    std::shared_ptr<Fill> fill = nullptr;      // Set for From::fill.
    ReaderPointer reader = nullptr;
    std::weak_ptr<const io::Semaphore::Permit> place = {};  // In direct_reads_. The reader owns it.
    // The reader returns bytes before they are verified, so the caller must read in order and to the end.
    bool sequential = false;
  };
  // What this node remembers of recent reads of a blob that is not cached.
  struct History {
    std::atomic<std::uint64_t> range_bytes = 0;
    std::atomic<bool> avoids_peers = false;  // A peer has sent wrong bytes.
  };

  // Sets read.reader, and recovers from the errors of sources.
  io::Task<Result<void>> connect(Read& read);
  io::Task<Result<void>> try_connect(Read& read);
  io::Task<Result<void>> connect_to_fill(Read& read, std::shared_ptr<Fill> fill);
  io::Task<Result<void>> connect_to_origin(Read& read);
  io::Task<Result<void>> connect_to_chain(Read& read, std::shared_ptr<chain::Group> group);
  // Changes `read` so that it avoids the source that has failed with `error`. Fails if there is no other.
  io::Task<Result<void>> recover(Read& read, Error error);
  bool should_fill(const Read& read);
  std::shared_ptr<History> history_of(const oci::Digest& digest);
  // Returns null if the object has no usable checksums.
  io::Task<Result<ChecksumCache::Sums>> find_checksums(const Object& object);
  io::Task<Result<ChecksumCache::Sums>> compute_checksums(const Object& object);

  Environment& environment_;
  blob::Cache& cache_;
  Fills& fills_;
  ChecksumCache checksums_;
  blob::Fetcher hashes_;
  LruCache<oci::Digest, History> histories_{{.weight = max_read_histories}};
  io::Semaphore hashing_{"hashing objects in the bucket", max_hashed_objects};
  blob::SizeQueues direct_reads_{"reading blobs from the bucket without the cache",
                                 {max_direct_reads, max_direct_small_reads, max_direct_reads, max_direct_reads}};
  ResourceBudget range_memory_{"ranges that are being verified", max_range_memory};
  ResourceBudget prefetch_memory_{"bytes read ahead of clients", cache_size_within_limit(max_prefetch_memory)};
};

}  // namespace hansa::bucket
