// StagingFetchStore lets a blob::Fetcher write into this node's blob store. It registers the staged files, so that the
// cleanup of abandoned ones skips them. Thread-safe.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "cluster/replication/blob_transfer.h"
#include "cluster/replication/staging_registry.h"
#include "store/blob/fetch/fetcher.h"

namespace hansa::cluster {

class StagingFetchStore final : public blob::FetchStore {
 public:
  StagingFetchStore(const ReplicationPorts& ports, StagingRegistry& staging) : ports_(ports), staging_(staging) {}

  io::Task<bool> contains(oci::Digest digest) override { co_return (co_await ports_.blobs.stat(digest)).has_value(); }
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open(oci::Digest digest) override {
    return ports_.blobs.open(digest);
  }
  std::shared_ptr<const std::string> new_staged_id() override {
    const auto entry = std::make_shared<StagingRegistry::Entry>(staging_, "fetch-", ports_.random);
    return {entry, &entry->id()};
  }
  io::Task<Result<std::shared_ptr<blob::StagedBlob>>> create_staged(std::string id, oci::Algorithm algorithm) override {
    return ports_.blobs.create_staged(std::move(id), algorithm);
  }
  io::Task<Result<std::shared_ptr<blob::StagedReader>>> read_staged(std::string id) override {
    return ports_.blobs.read_staged(std::move(id));
  }
  io::Task<Result<void>> finish(std::shared_ptr<blob::StagedBlob> staged, oci::Digest digest) override {
    HANSA_CO_CHECK(co_await ports_.blobs.finish(std::move(staged), digest));
    co_return Result<void>{};
  }
  io::Task<void> discard(std::shared_ptr<blob::StagedBlob> staged, std::string id) override {
    return discard_staged(ports_, std::move(staged), std::move(id));
  }

 private:
  const ReplicationPorts ports_;
  StagingRegistry& staging_;
};

}  // namespace hansa::cluster
