// The BlobChecker of a node's own disk. Every node scrubs its own files.
#pragma once

#include <utility>

#include "registry/maintenance/scrub/blob_checker.h"

namespace hansa::maintenance {

class DiskChecker final : public BlobChecker {
 public:
  explicit DiskChecker(blob::BlobMaintenance& blobs) : blobs_(blobs) {}

  io::Task<Result<std::vector<blob::StoredBlob>>> list(std::optional<oci::Digest> after, std::size_t limit) override {
    return blobs_.list(after, limit);
  }
  std::uint64_t unlisted() const override { return blobs_.unlisted(); }
  io::Task<Result<void>> check(oci::Digest digest) override { return blobs_.scrub(digest); }
  io::Task<Result<std::vector<oci::Digest>>> absent(std::vector<oci::Digest> digests) override {
    co_return co_await blobs_.absent(std::move(digests));
  }
  io::Task<Result<io::Duration>> time_until_turn(jobs::Round&) override { co_return io::Duration::zero(); }
  io::Task<Result<void>> end_turn() override { co_return {}; }

 private:
  blob::BlobMaintenance& blobs_;
};

}  // namespace hansa::maintenance
