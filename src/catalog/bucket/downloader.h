// Downloader chooses where a read gets its bytes: from the cache, from a fill of the cache, or directly from the
// bucket. See Storage::open() for the contract. Private to this module. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/io/semaphore.h"
#include "catalog/bucket/checksums.h"
#include "catalog/bucket/environment.h"
#include "catalog/bucket/object_source.h"
#include "store/blob/cache/cache.h"
#include "store/blob/fetch/fetcher.h"
#include "store/blob/fetch/pass_through.h"
#include "store/blob/store.h"

namespace hansa::bucket {

// The bytes [offset, end) of a blob.
struct Span {
  std::uint64_t offset = 0;
  std::uint64_t end = 0;
  std::uint64_t length() const { return end - offset; }
};

// RangeReader reads any part of an object directly from the bucket. It requests whole chunks and verifies each against
// its checksum before it returns a byte of it (P4). It fails like ObjectSource, and with ErrorCode::corrupt on a
// mismatch. Private to this module.
//
// Thread safety: serves one caller on one executor.
class RangeReader final : public blob::BlobReader {
 public:
  // One request covers `expected`. Reads outside it request more and more at a time while they are sequential.
  RangeReader(object_store::ObjectStore& store, Object object, std::shared_ptr<const ChunkSums> sums, Span expected,
              std::atomic<std::uint64_t>& downloaded_bytes, ResourceBudget::Handle memory);

  // Reads and verifies the chunks from the one that contains `offset` on, as far as the buffer allows.
  io::Task<Result<void>> load(std::uint64_t offset);

  std::uint64_t size() const override { return object_.size; }
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) override { co_return Result<void>{}; }
  bool is_verified(std::uint64_t, std::uint64_t) const override { return false; }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;
  int descriptor() const override { return -1; }

 private:
  std::uint64_t request_end(std::uint64_t offset, bool sequential);

  object_store::ObjectStore& store_;
  const Object object_;
  const std::shared_ptr<const ChunkSums> sums_;
  const Span expected_;
  std::atomic<std::uint64_t>& downloaded_bytes_;
  const ResourceBudget::Handle memory_;
  std::optional<ObjectSource> source_;
  std::uint64_t read_ahead_ = 0;
  std::vector<std::byte> buffer_;
  Span buffered_;  // The verified bytes in buffer_.
};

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
