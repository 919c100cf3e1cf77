// Helpers for moving blob data between the local store and a peer. Private to this module.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "cluster/replication/replication_options.h"
#include "io/byte_source.h"
#include "io/semaphore.h"

namespace hansa::cluster {

inline constexpr std::size_t transfer_buffer_size = 256 * 1024;  // bytes

// Sends a request without a body. Fails with ErrorCode::timeout if the response does not start within `timeout`.
io::Task<Result<io::PeerResponse>> call_peer(io::PeerNetwork& peers, io::Duration timeout, io::NodeId to,
                                             std::string verb, std::string arguments);

// Returns true for errors of this node or its disk, which another peer cannot remedy.
bool is_local_error(ErrorCode code);
// Converts a peer's disk error to ErrorCode::unavailable, so that it is not mistaken for a local one.
Error as_peer_error(const Error& error);

// Appends ": NODE: MESSAGE" or "; NODE: MESSAGE" to `failures`, which becomes the end of an error message.
void append_failure(std::string& failures, const io::NodeId& peer, const std::string& message);
// Returns the error for a blob that no peer supplied. `failures` comes from append_failure().
Error blob_unavailable(const oci::Digest& digest, const std::string& failures);
// Returns the error for a blob that does not fit on the local disk.
Error no_space_for_blob(const oci::Digest& digest);

// Reads a stored blob from `offset` on, and verifies it chunk by chunk. Holds `permit` until it is destroyed.
class StoredBlobSource final : public io::ByteSource {
 public:
  StoredBlobSource(std::shared_ptr<blob::BlobReader> reader, std::uint64_t offset,
                   std::optional<io::Semaphore::Permit> permit)
      : reader_(std::move(reader)), offset_(offset), permit_(std::move(permit)) {}
  io::Task<Result<std::size_t>> read(Bytes out) override;
  std::uint64_t offset() const { return offset_; }
  bool at_end() const { return offset_ >= reader_->size(); }

 private:
  std::shared_ptr<blob::BlobReader> reader_;
  std::uint64_t offset_;
  bool started_ = false;
  std::optional<io::Semaphore::Permit> permit_;
};

// Appends `body`, which may be null, to `staged` and expects a total of `size` bytes. Calls `on_progress` with the
// staged size after each write. Fails with:
//   ErrorCode::timeout        if no byte arrives for `stall_timeout`
//   ErrorCode::disconnected   if the body is too short
//   ErrorCode::invalid        if the body is too long
io::Task<Result<void>> append_all(std::shared_ptr<io::ByteSource> body, std::shared_ptr<blob::StagedBlob> staged,
                                  std::uint64_t size, io::Duration stall_timeout,
                                  const std::function<void(std::uint64_t)>& on_progress = nullptr);

// Appends a body of unknown size to `staged`. Fails with ErrorCode::timeout if no byte arrives for `stall_timeout`.
io::Task<Result<void>> append_stream(std::shared_ptr<io::ByteSource> body, std::shared_ptr<blob::StagedBlob> staged,
                                     io::Duration stall_timeout);

// Closes `staged` and removes its file `id`. A failure is only logged.
io::Task<void> discard_staged(const ReplicationPorts& ports, std::shared_ptr<blob::StagedBlob> staged, std::string id);

}  // namespace hansa::cluster
