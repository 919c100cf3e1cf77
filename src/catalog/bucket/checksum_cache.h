// ChecksumCache keeps the chunk checksums of recently read objects in memory. As a blob::FetchStore it keeps only the
// checksums of what is fetched, which is how an object without checksums is hashed once for all readers. Private to
// this module. Thread-safe.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "base/lru.h"
#include "catalog/bucket/checksums.h"
#include "store/blob/fetch/fetcher.h"

namespace hansa::bucket {

// Enough for 256 GiB of blobs. The newest entry is kept even if it alone is larger.
inline constexpr std::size_t max_checksum_memory = 16 * MiB;

class ChecksumCache final : public blob::FetchStore {
 public:
  using Sums = std::shared_ptr<const ChunkSums>;

  // Returns null if the digest is not known.
  Sums find(const oci::Digest& digest) { return sums_.find(digest); }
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
  LruCache<oci::Digest, const ChunkSums> sums_{{.weight = max_checksum_memory, .keep_oversized = true}};
};

}  // namespace hansa::bucket
