// LocalDisk is the blob plane of a single node, which keeps all data in its own blob store.
//
// A commit needs a receipt, which proves that a disk stores the data, for each replica that the layout requires (P1).
// Receipts expire as the GC clock advances (H1), so commit() renews them and retries if necessary.
//
// Thread safety: as for BlobPlane. The constructor's arguments must outlive the plane.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "registry/plane/blob_plane.h"
#include "registry/plane/upload_buffers.h"
#include "store/blob/fetch/fetcher.h"

namespace hansa::registry {

// StagedFile is the staged content of the planes that keep blobs on disk.
//
// Thread safety: as for StagedContent. `buffers` must outlive this object.
class StagedFile final : public StagedContent {
 public:
  StagedFile(std::shared_ptr<blob::StagedBlob> file, UploadBuffers& buffers)
      : file_(std::move(file)), buffers_(buffers) {}

  std::uint64_t size() const override { return file_->size(); }
  oci::Algorithm algorithm() const override { return file_->algorithm(); }
  bool usable() const override { return file_->usable(); }
  io::Task<Result<void>> append(io::ByteSource& body, Append options) override;
  io::Task<Result<void>> persist() override { return file_->append({}); }

  // Implements BlobPlane::store().
  io::Task<Result<StoredBlob>> store(blob::BlobStore& blobs, oci::Digest digest);

 private:
  const std::shared_ptr<blob::StagedBlob> file_;
  UploadBuffers& buffers_;
  // A small blob that arrives entirely in the last body is written and synced in one step, by store().
  std::string deferred_;
};

// DiskFetchStore lets a blob::Fetcher write into this node's blob store, and knows which staged files are in use.
//
// Thread safety: all methods are thread-safe. The blob store must outlive this object, which must outlive its ids.
class DiskFetchStore final : public blob::FetchStore {
 public:
  explicit DiskFetchStore(blob::BlobStore& blobs) : blobs_(blobs) {}

  bool is_in_use(const std::string& id) const {
    const MutexLock guard(mutex_);
    return ids_.contains(id);
  }

  io::Task<bool> contains(oci::Digest digest) override { co_return (co_await blobs_.stat(digest)).has_value(); }
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open(oci::Digest digest) override { return blobs_.open(digest); }
  std::shared_ptr<const std::string> new_staged_id() override {
    const MutexLock guard(mutex_);
    const auto entry = ids_.insert("mirror-" + std::to_string(++count_)).first;
    return {&*entry, [this, entry](const std::string*) {
              const MutexLock release(mutex_);
              ids_.erase(entry);
            }};
  }
  // Replaces a file that an earlier process left under the same id.
  io::Task<Result<std::shared_ptr<blob::StagedBlob>>> create_staged(std::string id, oci::Algorithm algorithm) override {
    auto created = co_await blobs_.create_staged(id, algorithm);
    if (created || created.error().code != ErrorCode::exists) co_return created;
    HANSA_CO_RETURN_IF_ERROR(co_await blobs_.discard_staged(id));
    co_return co_await blobs_.create_staged(std::move(id), algorithm);
  }
  io::Task<Result<std::shared_ptr<blob::StagedReader>>> read_staged(std::string id) override {
    return blobs_.read_staged(std::move(id));
  }
  io::Task<Result<void>> finish(std::shared_ptr<blob::StagedBlob> staged, oci::Digest digest) override {
    HANSA_CO_RETURN_IF_ERROR(co_await blobs_.finish(std::move(staged), digest));
    co_return {};
  }
  // A file that cannot be removed now expires like an abandoned upload.
  io::Task<void> discard(std::shared_ptr<blob::StagedBlob> staged, std::string id) override {
    staged.reset();
    [[maybe_unused]] const auto discarded = co_await blobs_.discard_staged(std::move(id));
  }

 private:
  blob::BlobStore& blobs_;
  mutable Mutex mutex_;
  std::set<std::string> ids_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t count_ HANSA_GUARDED_BY(mutex_) = 0;
};

class LocalDisk : public BlobPlane {
 public:
  using OnMissing = std::function<void(const oci::Digest&)>;
  // `on_missing` may be null. It is called on any executor when open_range() finds no file.
  LocalDisk(catalog::Catalog& catalog, blob::BlobStore& blobs, OnMissing on_missing = nullptr)
      : BlobPlane(catalog), blobs_(blobs), on_missing_(std::move(on_missing)), fetches_(blobs) {}

  PlaneTraits traits() const override { return {}; }

  io::Task<Opened> open(const oci::RepositoryName&, const oci::Digest& digest) override { return blobs_.open(digest); }
  io::Task<Opened> open_range(BlobRead read) override;
  io::Task<Result<bool>> is_available(const oci::RepositoryName& repository, const oci::Digest& digest) override;

  // The file is created with the first bytes.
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
  io::Task<Result<void>> check_space(std::uint64_t more) override { return blobs_.check_space(more); }
  blob::FetchStore& fetch_store() override { return fetches_; }

  io::Task<Result<StoredBlob>> store(StagedContent& staged, oci::Digest digest) override {
    return static_cast<StagedFile&>(staged).store(blobs_, std::move(digest));
  }
  io::Task<Result<StoredBlob>> put(const oci::RepositoryName& repository, oci::Digest digest,
                                   std::string content) override;
  io::Task<Result<StoredBlob>> renew(StoredBlob stored) override;

 protected:
  UploadBuffers& buffers() { return buffers_; }
  io::Task<Staged> as_staged(io::Task<Result<std::shared_ptr<blob::StagedBlob>>> open_file);
  // Returns how many bytes of a range of `length` bytes open_range() verifies.
  static std::uint64_t verified_prefix(std::uint64_t length);
  // Returns the receipts for one commit attempt.
  virtual io::Task<Result<std::vector<catalog::ReplicaReceipt>>> collect_receipts(StoredBlob stored);

 private:
  // Fails with ErrorCode::unavailable if the blob was collected before its commit.
  io::Task<Result<catalog::Durability>> make_durable(StoredBlob& stored, bool is_retry) override;

  blob::BlobStore& blobs_;
  const OnMissing on_missing_;
  UploadBuffers buffers_;
  DiskFetchStore fetches_;
};

}  // namespace hansa::registry
