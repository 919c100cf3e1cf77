#include "cluster/replication/blob_transfer.h"

#include <span>
#include <utility>

#include "base/bytes.h"
#include "base/io/wait.h"
#include "store/blob/append_pipeline.h"

namespace hansa::cluster {
namespace {

constexpr std::size_t stream_buffer_size = 2 * blob::transfer_buffer_size;  // One piece arrives while one is appended.

// Fails a read with ErrorCode::timeout if no byte arrives in time.
class TimedSource final : public io::ByteSource {
 public:
  TimedSource(io::ByteSource& body, io::Duration timeout) : body_(body), timeout_(timeout) {}
  io::Task<Result<std::size_t>> read(Bytes out) override { return io::with_deadline(timeout_, body_.read(out)); }

 private:
  io::ByteSource& body_;
  const io::Duration timeout_;
};

}  // namespace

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
  out = out.first(static_cast<std::size_t>(std::min<std::uint64_t>(out.size(), end_ - offset_)));
  // Send the first chunk early, because a client of the peer may be waiting for it.
  if (!std::exchange(started_, true)) out = out.first(std::min(out.size(), blob::chunk_size));
  HANSA_CO_TRY(const std::size_t got, co_await reader_->read(offset_, out));
  if (got == 0) co_return make_error(ErrorCode::corrupt, Subject::blob, "a stored blob is shorter than its size");
  offset_ += got;
  co_return got;
}

io::Task<Result<std::string>> read_small_blob(blob::BlobStore& blobs, oci::Digest digest, std::uint64_t size) {
  HANSA_CO_TRY(const auto reader, co_await blobs.open(digest));
  if (reader->size() != size) {
    co_return make_error(ErrorCode::not_found, Subject::blob, "blob " + digest.text() + " has another size");
  }
  std::string content(size, '\0');
  HANSA_CO_TRY(const std::size_t got, co_await reader->read(0, std::as_writable_bytes(std::span(content))));
  if (got < size) co_return make_error(ErrorCode::corrupt, Subject::blob, "a stored blob is shorter than its size");
  co_return content;
}

io::Task<Result<void>> append_stream(std::shared_ptr<io::ByteSource> body, std::shared_ptr<blob::StagedBlob> staged,
                                     io::Duration stall_timeout) {
  const Memory memory = make_memory(stream_buffer_size);
  TimedSource timed(*body, stall_timeout);
  co_return co_await blob::append_pipelined(timed, *staged, Bytes(memory.get(), stream_buffer_size));
}

io::Task<void> discard_staged(const ReplicationPorts& ports, std::shared_ptr<blob::StagedBlob> staged, std::string id) {
  staged.reset();
  auto removed = co_await ports.blobs.discard_staged(id);
  if (!removed) ports.log.warn("failed to remove a staged file", {{"upload", id}, {"error", removed.error().message}});
}

}  // namespace hansa::cluster
