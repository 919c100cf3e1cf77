// DiskFetchStore lets a blob::Fetcher write into this node's blob store, and knows which staged files are in use.
//
// Thread safety: all methods are thread-safe. The blob store must outlive this object, which must outlive its ids.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "store/blob/fetch/fetcher.h"

namespace hansa::registry {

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
    HANSA_CO_CHECK(co_await blobs_.discard_staged(id));
    co_return co_await blobs_.create_staged(std::move(id), algorithm);
  }
  io::Task<Result<std::shared_ptr<blob::StagedReader>>> read_staged(std::string id) override {
    return blobs_.read_staged(std::move(id));
  }
  io::Task<Result<void>> finish(std::shared_ptr<blob::StagedBlob> staged, oci::Digest digest) override {
    HANSA_CO_CHECK(co_await blobs_.finish(std::move(staged), digest));
    co_return Result<void>{};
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

}  // namespace hansa::registry
