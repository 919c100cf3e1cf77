#include "catalog/bucket/checksum_cache.h"

#include <cstdint>

namespace hansa::bucket {
namespace {

std::size_t memory_of(const ChunkSums& sums) {
  constexpr std::size_t entry_overhead = 320;
  return entry_overhead + sums.size() * sizeof(std::uint32_t);
}

Error content_not_kept() {
  return make_error(ErrorCode::not_found, Subject::blob, "only the checksums of this blob are kept");
}

class HashedBlob final : public blob::StagedBlob {
 public:
  explicit HashedBlob(oci::Algorithm algorithm) : hasher(algorithm) {}
  std::uint64_t size() const override { return hasher.size(); }
  oci::Algorithm algorithm() const override { return hasher.algorithm(); }
  bool usable() const override { return true; }
  io::Task<Result<void>> check_space(std::uint64_t) override { co_return Result<void>{}; }
  io::Task<Result<void>> append(ConstBytes data) override {
    co_await hasher.update(data);
    co_return Result<void>{};
  }

  ContentHasher hasher;
};

}  // namespace

ChecksumCache::Sums ChecksumCache::insert(const oci::Digest& digest, ChunkSums sums) {
  auto shared = std::make_shared<const ChunkSums>(std::move(sums));
  sums_.put(digest, shared, memory_of(*shared));
  return shared;
}

io::Task<Result<std::shared_ptr<blob::StagedBlob>>> ChecksumCache::create_staged(std::string,
                                                                                 oci::Algorithm algorithm) {
  co_return std::shared_ptr<blob::StagedBlob>(std::make_shared<HashedBlob>(algorithm));
}

io::Task<Result<void>> ChecksumCache::finish(std::shared_ptr<blob::StagedBlob> staged, oci::Digest digest) {
  const ContentHasher& hasher = static_cast<HashedBlob&>(*staged).hasher;
  HANSA_CO_CHECK(hasher.check(digest));
  insert(digest, hasher.sums());
  co_return Result<void>{};
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> ChecksumCache::open(oci::Digest) {
  co_return content_not_kept();
}

io::Task<Result<std::shared_ptr<blob::StagedReader>>> ChecksumCache::read_staged(std::string) {
  co_return content_not_kept();
}

}  // namespace hansa::bucket
