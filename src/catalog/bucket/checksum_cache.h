// ChecksumCache keeps the chunk checksums of recently read objects in memory. As a blob::FetchStore it keeps only the
// checksums of what is fetched, which is how an object without checksums is hashed once for all readers. Private to
// this module. Thread-safe.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>

#include "base/mutex.h"
#include "catalog/bucket/checksums.h"
#include "store/blob/fetch/fetcher.h"

namespace hansa::bucket {

// Enough for 256 GiB of blobs. The newest entry is kept even if it alone is larger.
inline constexpr std::size_t max_checksum_memory = 16 * MiB;

class ChecksumCache final : public blob::FetchStore {
 public:
  using Sums = std::shared_ptr<const ChunkSums>;

  Sums find(const oci::Digest& digest);  // Returns null if the digest is not known.
  Sums insert(const oci::Digest& digest, ChunkSums sums);

  io::Task<bool> contains(oci::Digest digest) override { co_return find(digest) != nullptr; }
  std::shared_ptr<const std::string> new_staged_id() override { return std::make_shared<const std::string>(); }
  io::Task<Result<std::shared_ptr<blob::StagedBlob>>> create_staged(std::string id, oci::Algorithm algorithm) override;
  io::Task<Result<void>> finish(std::shared_ptr<blob::StagedBlob> staged, oci::Digest digest) override;
  io::Task<void> discard(std::shared_ptr<blob::StagedBlob>, std::string) override { co_return; }
  // These two fail with ErrorCode::not_found, because no content is kept.
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open(oci::Digest digest) override;
  io::Task<Result<std::shared_ptr<blob::StagedReader>>> read_staged(std::string id) override;

 private:
  using List = std::list<std::pair<oci::Digest, Sums>>;

  Mutex mutex_;
  List oldest_first_ HANSA_GUARDED_BY(mutex_);
  std::unordered_map<oci::Digest, List::iterator> entries_ HANSA_GUARDED_BY(mutex_);
  std::size_t memory_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::bucket
