#include "cluster/replication/blob_transfer.h"

#include <algorithm>
#include <utility>

#include "base/memory.h"
#include "io/wait.h"

namespace hansa::cluster {

io::Task<Result<io::PeerResponse>> call_peer(io::PeerNetwork& peers, io::Duration timeout, io::NodeId to,
                                             std::string verb, std::string arguments) {
  io::PeerRequest request{.verb = std::move(verb), .arguments = std::move(arguments), .body = nullptr};
  co_return co_await io::with_deadline(timeout, peers.call(std::move(to), std::move(request)));
}

void append_failure(std::string& failures, const io::NodeId& peer, const std::string& message) {
  failures += (failures.empty() ? ": " : "; ") + peer.value() + ": " + message;
}

Error blob_unavailable(const oci::Digest& digest, const std::string& failures) {
  return make_error(ErrorCode::unavailable, Subject::blob,
                    "blob " + digest.text() + " is not available from any member; try again later" + failures);
}

Error no_space_for_blob(const oci::Digest& digest) {
  return make_error(ErrorCode::out_of_space, Subject::blob, "not enough disk space for blob " + digest.text());
}

io::Task<Result<std::size_t>> StoredBlobSource::read(Bytes out) {
  if (at_end()) co_return std::size_t{0};
  // Send the first chunk early, because a client of the peer may be waiting for it.
  if (!std::exchange(started_, true)) out = out.first(std::min(out.size(), blob::chunk_size));
  HANSA_CO_TRY(const std::size_t got, co_await reader_->read(offset_, out));
  if (got == 0) co_return make_error(ErrorCode::corrupt, Subject::blob, "a stored blob is shorter than its size");
  offset_ += got;
  co_return got;
}

io::Task<Result<void>> append_stream(std::shared_ptr<io::ByteSource> body, std::shared_ptr<blob::StagedBlob> staged,
                                     io::Duration stall_timeout) {
  const Memory memory = make_memory(blob::transfer_buffer_size);
  const Bytes buffer(memory.get(), blob::transfer_buffer_size);
  while (true) {
    HANSA_CO_TRY(const std::size_t got, co_await io::with_deadline(stall_timeout, body->read(buffer)));
    if (got == 0) co_return Result<void>{};
    HANSA_CO_CHECK(co_await staged->append(buffer.first(got)));
  }
}

io::Task<void> discard_staged(const ReplicationPorts& ports, std::shared_ptr<blob::StagedBlob> staged, std::string id) {
  staged.reset();
  auto removed = co_await ports.blobs.discard_staged(id);
  if (!removed) ports.log.warn("failed to remove a staged file", {{"upload", id}, {"error", removed.error().message}});
}

}  // namespace hansa::cluster
