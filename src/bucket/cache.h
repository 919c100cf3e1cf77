// Cache keeps copies of blobs on the local disk. Private to this module. Its directory contains:
//
//   blobs/<sequence>-<size>-<algorithm>-<hex>   a blob, followed by its chunk checksums (blob/disk/sidecar.h)
//   tmp/<random>                                fills in progress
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
#include <string>
#include <vector>

#include "blob/disk/open_blob.h"
#include "blob/fetch/fetcher.h"
#include "bucket/cache_index.h"
#include "bucket/checksums.h"
#include "bucket/environment.h"

namespace hansa::bucket {

inline constexpr io::Duration cache_pause = std::chrono::seconds(30);

class Cache final : public blob::FetchStore {
 public:
  explicit Cache(Environment& environment);

  // Indexes the files of earlier processes and removes their temporary files. A failure is only logged.
  io::Task<void> load();
  const CacheIndex& index() const { return index_; }
  bool is_paused() const;
  // Returns true if it is worth trying to store a blob of `size` bytes.
  bool accepts(std::uint64_t size) const { return index_.could_hold(size) && !is_paused(); }
  // Stores a verified blob if possible.
  io::Task<void> put(oci::Digest digest, io::SharedBytes content, ChunkSums sums);
  // Pauses the cache because of an error of its disk.
  void pause(const Error& error);

  io::Task<bool> contains(oci::Digest digest) override { co_return index_.contains(digest); }
  // Fails with ErrorCode::not_found if there is no usable file. A reader that fails removes its file from the cache.
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open(oci::Digest digest) override;
  std::shared_ptr<const std::string> new_staged_id() override;
  io::Task<Result<std::shared_ptr<blob::StagedBlob>>> create_staged(std::string id, oci::Algorithm algorithm) override;
  io::Task<Result<std::shared_ptr<blob::StagedReader>>> read_staged(std::string id) override;
  io::Task<Result<void>> finish(std::shared_ptr<blob::StagedBlob> staged, oci::Digest digest) override;
  io::Task<void> discard(std::shared_ptr<blob::StagedBlob> staged, std::string id) override;

 private:
  class NewFile;
  class Fill;
  class Reader;

  std::string directory() const { return environment_.options.directory + "/blobs"; }
  std::string path_of(const CacheEntry& entry) const { return directory() + "/" + entry.file_name(); }
  // Pauses the cache and converts `error` to one that the Fetcher recognises as local.
  Error write_failed(Error error);

  // These block.
  Result<void> load_now();
  Result<std::shared_ptr<blob::disk::OpenBlob>> open_now(const CacheEntry& entry);
  Result<void> reserve_now(std::uint64_t size);
  void remove_file(const CacheEntry& entry);
  void remove_unusable(const CacheEntry& entry, const Error& error);

  Environment& environment_;
  CacheIndex index_;
  blob::disk::OpenBlobs open_files_;
  std::atomic<io::Duration> paused_until_ = io::Duration::zero();  // Since boot.
};

}  // namespace hansa::bucket
