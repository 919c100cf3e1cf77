// Helpers for moving blob data between the local store and a peer. Private to this module.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <string>

#include "base/io/byte_source.h"
#include "base/io/semaphore.h"
#include "cluster/replication/replication_options.h"
#include "store/blob/fetch/transfer.h"

namespace hansa::cluster {

// Sends a request without a body. Fails with ErrorCode::timeout if the response does not start within `timeout`.
io::Task<Result<io::PeerResponse>> call_peer(io::PeerNetwork& peers, io::Duration timeout, io::NodeId to,
                                             std::string verb, std::string arguments);

// Appends ": NODE: MESSAGE" or "; NODE: MESSAGE" to `failures`, which becomes the end of an error message.
void append_failure(std::string& failures, const io::NodeId& peer, const std::string& message);
// Returns the error for a blob that no peer supplied. `failures` comes from append_failure().
Error blob_unavailable(const oci::Digest& digest, const std::string& failures);
// Returns the error for a blob that does not fit on the local disk.
Error no_space_for_blob(const oci::Digest& digest);

// Reads and verifies `length` bytes (0: the rest) of a stored blob from `offset` on. Holds `permit` until destroyed.
class StoredBlobSource final : public io::ByteSource {
 public:
  StoredBlobSource(std::shared_ptr<blob::BlobReader> reader, std::uint64_t offset,
                   std::optional<io::Semaphore::Permit> permit, std::uint64_t length = 0)
      : reader_(std::move(reader)),
        offset_(offset),
        end_(length == 0 ? reader_->size() : offset + std::min(length, reader_->size() - offset)),
        length_(end_ - offset),
        permit_(std::move(permit)) {}
  io::Task<Result<std::size_t>> read(Bytes out) override;
  std::uint64_t declared_size() const override { return length_; }
  std::uint64_t offset() const { return offset_; }
  bool at_end() const { return offset_ >= end_; }

 private:
  std::shared_ptr<blob::BlobReader> reader_;
  std::uint64_t offset_;
  const std::uint64_t end_;
  const std::uint64_t length_;
  bool started_ = false;
  std::optional<io::Semaphore::Permit> permit_;
};

// Returns the verified content of a stored blob. Fails with ErrorCode::not_found unless it has `size` bytes.
io::Task<Result<std::string>> read_small_blob(blob::BlobStore& blobs, oci::Digest digest, std::uint64_t size);

// Appends a body of unknown size to `staged`. Fails with ErrorCode::timeout if no byte arrives for `stall_timeout`.
io::Task<Result<void>> append_stream(std::shared_ptr<io::ByteSource> body, std::shared_ptr<blob::StagedBlob> staged,
                                     io::Duration stall_timeout);

// Closes `staged` and removes its file `id`. A failure is only logged.
io::Task<void> discard_staged(const ReplicationPorts& ports, std::shared_ptr<blob::StagedBlob> staged, std::string id);

}  // namespace hansa::cluster
