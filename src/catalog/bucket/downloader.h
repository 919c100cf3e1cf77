// Downloader chooses where a read gets its bytes: from the cache, from a fill of the cache, or directly from the
// bucket. See Storage::open() for the contract. Private to this module. Thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/io/semaphore.h"
#include "catalog/bucket/checksums.h"
#include "catalog/bucket/environment.h"
#include "catalog/bucket/range_reader.h"
#include "store/blob/cache/cache.h"
#include "store/blob/fetch/fetcher.h"
#include "store/blob/fetch/pass_through.h"

namespace hansa::bucket {

// Limits on concurrent fetches. Small blobs have their own, so that manifests never queue behind layers (T8).
inline constexpr std::size_t max_large_fills = 64;
inline constexpr std::size_t max_small_fills = 64;
inline constexpr std::size_t max_background_fills = 4;
// The memory for all reads that bypass the cache, in bytes.
inline constexpr std::uint64_t max_direct_memory = 64 * MiB;

class Downloader {
 public:
  Downloader(Environment& environment, blob::Cache& cache);
  void run(io::TaskScope& scope);

  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open(Object object, std::uint64_t offset, std::uint64_t length);

 private:
  class Origin;
  class Reader;
  using ReaderPointer = std::shared_ptr<blob::BlobReader>;

  // A reader and the place that it reads from.
  struct Opened {
    enum class From : std::uint8_t { cache, fill, bucket };
    From from = From::cache;
    ReaderPointer reader;
    // The reader returns bytes before they are verified, so the caller must read in order and to the end.
    bool sequential = false;
  };

  // The functions that take an Object& replace it if it turns out to be damaged. `whole` permits a sequential reader.
  io::Task<Result<Opened>> open_uncached(Object& object, Span span, bool whole);
  // Returns nullopt if the read should bypass the cache.
  io::Task<Result<std::optional<Opened>>> open_fill(const Object& object, bool whole);
  io::Task<Result<Opened>> open_direct(Object& object, Span span, bool whole);
  io::Task<Result<Opened>> try_direct(const Object& object, Span span, ChecksumCache::Sums sums);
  // Returns null if the object has no usable checksums.
  io::Task<Result<ChecksumCache::Sums>> find_checksums(const Object& object);
  io::Task<Result<ChecksumCache::Sums>> compute_checksums(const Object& object);
  // Reports a damaged object and returns the one to read instead. `error` says what is wrong with it.
  io::Task<Result<Object>> replace_damaged(Object object, Error error);
  blob::FetchRequest request_for(const Object& object, bool background);

  Environment& environment_;
  blob::Cache& cache_;
  ChecksumCache checksums_;
  blob::Fetcher fills_;
  blob::Fetcher hashes_;
  io::Semaphore large_fills_{"fetching large blobs from the bucket", max_large_fills};
  io::Semaphore small_fills_{"fetching small blobs from the bucket", max_small_fills};
  io::Semaphore background_fills_{"filling the cache in the background", max_background_fills};
  ResourceBudget direct_memory_{"blobs read from the bucket without the cache", max_direct_memory};
};

}  // namespace hansa::bucket
