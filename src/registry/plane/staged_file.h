// StagedFile is the staged content of the planes that keep blobs on disk.
//
// Thread safety: as for StagedContent. `buffers` must outlive this object.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "registry/plane/blob_plane.h"
#include "registry/plane/upload_buffers.h"

namespace hansa::registry {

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
  // A small blob that arrives entirely in the last body is written and synced in one step, by store() (ADR 13).
  std::string deferred_;
};

}  // namespace hansa::registry
