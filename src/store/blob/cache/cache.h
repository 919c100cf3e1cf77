// Cache keeps copies of blobs that are stored elsewhere on the local disk. Its directory contains:
//
//   blobs/[s]<sequence>-<size>-<algorithm>-<hex>   a blob, followed by its chunk checksums (store/blob/disk/sidecar.h)
//   tmp/<random>                                   fills in progress
//
// Nothing is ever fsynced. Instead, a process verifies each chunk against its checksum before it first serves it, so a
// file that a power failure damaged is found and removed. Failures to store a blob are reported as
// ErrorCode::out_of_space or io. After a failed write, the cache accepts nothing for cache_pause.
//
// Thread safety: all methods may be called concurrently from any executor.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/byte_source.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mutex.h"
#include "store/blob/cache/cache_index.h"
#include "store/blob/cache/options.h"
#include "store/blob/disk/open_blob.h"
#include "store/blob/fetch/fetcher.h"

namespace hansa::blob {

inline constexpr io::Duration cache_pause = std::chrono::seconds(30);
// A new file may be this many bytes ahead of the removal of the files that it evicts. Removing them all first would
// delay the first byte of a blob in proportion to its size.
inline constexpr std::uint64_t max_eviction_lag = 16 * MiB;

struct CachePorts {
  io::Disk& disk;
  io::Clock& clock;
  io::Random& random;
  Logger& log;
};

class Cache final : public FetchStore {
 public:
  class NewFile;

  // `directory` is an absolute path. The ports must outlive the cache, which must outlive its readers.
  Cache(CachePorts ports, std::string directory, CacheOptions options);

  // Indexes the files of earlier processes and removes their temporary files. A failure is only logged.
  io::Task<void> load();
  const CacheIndex& index() const { return index_; }
  bool is_paused() const;
  // Returns true if it is worth trying to store a blob of `size` bytes.
  bool accepts(std::uint64_t size) const { return index_.could_hold(size) && !is_paused(); }
  // Stores a verified blob if possible.
  io::Task<void> put(oci::Digest digest, io::SharedBytes content, disk::ChunkSums sums);
  void note_ranges(const oci::Digest& digest) { index_.note_ranges(digest); }  // See CacheIndex.
  // Pauses the cache because of an error of its disk.
  void pause(const Error& error);
  // Removes the blobs that were neither stored nor opened since the previous call.
  io::Task<void> evict_idle();
  // Removes blobs until the disk has the free space that CacheOptions demand, because other files may have grown.
  io::Task<void> free_disk();
  // Writes a small file, moves it to the blobs and removes it. Blocks.
  Result<void> test_write() const;

  // Return totals since the cache was created. Errors are those of the disk, and corrupt files.
  std::uint64_t evictions() const { return evictions_; }
  std::uint64_t errors() const { return errors_; }

  io::Task<bool> contains(oci::Digest digest) override { co_return index_.contains(digest); }
  // Fails with ErrorCode::not_found if there is no usable file. A reader that fails removes its file from the cache.
  io::Task<Result<std::shared_ptr<BlobReader>>> open(oci::Digest digest) override;
  std::shared_ptr<const std::string> new_staged_id() override;
  io::Task<Result<std::shared_ptr<StagedBlob>>> create_staged(std::string id, oci::Algorithm algorithm) override;
  io::Task<Result<std::shared_ptr<StagedReader>>> read_staged(std::string id) override;
  io::Task<Result<void>> finish(std::shared_ptr<StagedBlob> staged, oci::Digest digest) override;
  io::Task<void> discard(std::shared_ptr<StagedBlob> staged, std::string id) override;

 private:
  class Fill;
  class Reader;

  std::string directory() const { return directory_ + "/blobs"; }
  std::string path_of(const CacheEntry& entry) const { return directory() + "/" + entry.file_name(); }
  // Pauses the cache and converts `error` to one that the Fetcher recognises as local.
  Error write_failed(Error error);

  // These block.
  Result<void> load_now();
  Result<std::shared_ptr<disk::OpenBlob>> open_now(const CacheEntry& entry);
  std::uint64_t shortfall_now(std::uint64_t more) const;
  void remove_evicted(const std::vector<CacheEntry>& evicted);
  void remove_file(const CacheEntry& entry);
  void remove_unusable(const CacheEntry& entry, const Error& error);

  const CachePorts ports_;
  const std::string directory_;
  const CacheOptions options_;
  const TemporaryFiles temporary_;
  CacheIndex index_;
  disk::OpenBlobs open_files_;
  std::atomic<io::Duration> paused_until_ = io::Duration::zero();  // Since boot.
  std::atomic<std::uint64_t> evictions_ = 0;
  std::atomic<std::uint64_t> errors_ = 0;
};

// NewFile is a temporary file with a reservation in the cache, until install() makes it part of the cache. Its methods
// block, and fail with ErrorCode::out_of_space or io. Only write() may run concurrently with itself.
class Cache::NewFile {
 public:
  explicit NewFile(Cache& cache) : NewFile(cache, cache.temporary_.new_name()) {}
  NewFile(Cache& cache, std::string name) : cache_(cache), name_(std::move(name)) {}
  ~NewFile();
  NewFile(const NewFile&) = delete;
  NewFile& operator=(const NewFile&) = delete;

  bool is_open() const { return file_ != nullptr; }
  // Sets the size of the blob, which may evict others. The first call creates the file, and later ones enlarge it.
  Result<void> reserve(std::uint64_t size);
  Result<void> write(std::uint64_t offset, ConstBytes data);  // In any order.
  // Returns a second handle, which stays valid after install() and remove().
  Result<std::unique_ptr<io::File>> open_for_reading();
  // With `bytes`, the first reader of each chunk verifies that the file still has what was written.
  enum class Verified : std::uint8_t { bytes, file };
  // REQUIRES: the content has this digest and these checksums.
  Result<void> install(const oci::Digest& digest, disk::ChunkSums sums, Verified verified = Verified::file);
  void remove();  // Does nothing after install().

 private:
  std::string path() const { return cache_.temporary_.path(name_); }
  void release();
  // Removes as many evicted files as `written` further bytes require, or all of them.
  void remove_evicted(std::optional<std::uint64_t> written = std::nullopt);

  Cache& cache_;
  const std::string name_;
  std::optional<std::uint64_t> reserved_;  // The size of the blob.
  std::unique_ptr<io::File> file_;
  Mutex mutex_;
  std::vector<CacheEntry> evicted_ HANSA_GUARDED_BY(mutex_);  // They have left the index, but not yet the disk.
  std::uint64_t written_bytes_ HANSA_GUARDED_BY(mutex_) = 0;
  std::uint64_t removed_bytes_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::blob
