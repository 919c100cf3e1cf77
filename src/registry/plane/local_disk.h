// LocalDisk is the blob plane of a single node, which keeps all data in its own blob store.
//
// A commit needs a receipt, which proves that a disk stores the data, for each replica that the layout requires (P1).
// Receipts expire as the GC clock advances (H1), so commit() renews them and retries if necessary.
//
// Thread safety: as for BlobPlane. The constructor's arguments must outlive the plane.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "registry/plane/disk_fetch_store.h"
#include "registry/plane/staged_file.h"

namespace hansa::registry {

class LocalDisk : public BlobPlane {
 public:
  LocalDisk(catalog::Catalog& catalog, blob::BlobStore& blobs) : catalog_(catalog), blobs_(blobs), fetches_(blobs) {}

  PlaneTraits traits() const override { return {}; }

  io::Task<Opened> open(const oci::RepositoryName&, const oci::Digest& digest) override { return blobs_.open(digest); }
  io::Task<Opened> open_range(BlobRead read) override;
  io::Task<Result<bool>> is_available(const oci::RepositoryName& repository, const oci::Digest& digest) override;

  // The file is created with the first bytes (ADR 13).
  io::Task<Staged> stage(std::string id, const oci::RepositoryName&, oci::Algorithm algorithm) override {
    return as_staged(blobs_.reserve_staged(std::move(id), algorithm));
  }
  io::Task<Staged> stage_file(std::string id, std::string file, oci::Algorithm algorithm) override {
    return as_staged(blobs_.adopt_staged(std::move(id), std::move(file), algorithm));
  }
  io::Task<Staged> reopen_staged(std::string id, oci::Algorithm algorithm) override {
    return as_staged(blobs_.reopen_staged(std::move(id), algorithm));
  }
  io::Task<Result<void>> discard_staged(std::string id) override { return blobs_.discard_staged(std::move(id)); }
  io::Task<Result<std::vector<std::string>>> list_staged() override;  // Omits the files of running fetches.
  blob::FetchStore& fetch_store() override { return fetches_; }

  io::Task<Result<StoredBlob>> store(StagedContent& staged, oci::Digest digest) override {
    return static_cast<StagedFile&>(staged).store(blobs_, std::move(digest));
  }
  io::Task<Result<StoredBlob>> put(const oci::RepositoryName& repository, oci::Digest digest,
                                   std::string content) override;
  // Fails with ErrorCode::unavailable if the receipts expire repeatedly or the blob is collected before the commit.
  io::Task<Result<void>> commit(StoredBlob stored, PlannerFactory make_planner, catalog::Weight weight) override;
  io::Task<Result<StoredBlob>> renew(StoredBlob stored) override;

 protected:
  UploadBuffers& buffers() { return buffers_; }
  io::Task<Staged> as_staged(io::Task<Result<std::shared_ptr<blob::StagedBlob>>> open_file);
  // Returns how many bytes of a range of `length` bytes open_range() verifies.
  static std::uint64_t verified_prefix(std::uint64_t length);
  // Returns the receipts for one commit attempt.
  virtual io::Task<Result<std::vector<catalog::ReplicaReceipt>>> collect_receipts(StoredBlob stored);

 private:
  catalog::Catalog& catalog_;
  blob::BlobStore& blobs_;
  UploadBuffers buffers_;
  DiskFetchStore fetches_;
};

}  // namespace hansa::registry
