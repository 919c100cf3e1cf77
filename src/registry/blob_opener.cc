#include "registry/blob_opener.h"

#include <algorithm>

#include "io/wait.h"

namespace hansa::registry {
namespace {

// A missing blob of at least this size is sent to the client while it is still being fetched.
constexpr std::uint64_t min_streamed_size = 1 * MiB;
// This many bytes are verified before the response header is sent, so that damage at the start of a blob results in a
// 503 and not in a dropped connection.
constexpr std::uint64_t verified_prefix_size = 512 * KiB;
// How long is_available() waits for a peer to start sending the blob.
constexpr io::Duration availability_timeout = std::chrono::seconds(2);

}  // namespace

io::Task<Result<std::shared_ptr<blob::BlobReader>>> BlobOpener::open(oci::Digest digest, LocalReplica local) {
  if (fetcher_ != nullptr) return fetcher_->fetch(digest, local);
  return blobs_.open(digest);
}

io::Task<Result<bool>> BlobOpener::is_available(oci::Digest digest) {
  const auto local = co_await blobs_.stat(digest);
  if (local) co_return true;
  if (local.error().code != ErrorCode::not_found) co_return local.error();
  if (fetcher_ == nullptr) co_return false;
  const auto stream =
      co_await io::with_deadline(availability_timeout, fetcher_->stream(digest, LocalReplica::unreadable));
  if (!stream && stream.error().code == ErrorCode::cancelled) co_return stream.error();
  // ErrorCode::too_many means that a peer has the blob, but this node lacks the memory to pass it through.
  co_return stream.has_value() || stream.error().code == ErrorCode::too_many;
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> BlobOpener::open_verified(oci::Digest digest, std::uint64_t size,
                                                                              std::uint64_t offset,
                                                                              std::uint64_t length) {
  constexpr int attempts = 2;
  // A partial blob withholds its last bytes until the digest is verified. That protects only a client that reads to
  // the end, so other clients must wait for the whole blob.
  const bool to_end = offset < size && length >= size - offset;
  Result<std::shared_ptr<blob::BlobReader>> opened = make_error(ErrorCode::internal, "the blob was not opened");
  auto local = LocalReplica::usable;
  for (int attempt = 0; attempt < attempts; ++attempt) {
    if (fetcher_ != nullptr && to_end && size >= min_streamed_size) {
      opened = co_await fetcher_->stream(digest, local);
    } else {
      opened = co_await open(digest, local);
    }
    if (!opened) co_return opened;
    const std::uint64_t prefix = std::min(verified_prefix_size, length);
    // A blob that is still arriving cannot be verified in advance.
    if ((*opened)->is_partial() || (*opened)->is_verified(offset, prefix)) co_return opened;
    auto verified = co_await (*opened)->verify(offset, prefix);
    if (verified) co_return opened;
    const ErrorCode code = verified.error().code;
    if (fetcher_ == nullptr || (code != ErrorCode::corrupt && code != ErrorCode::io)) {
      co_return std::move(verified).error();
    }
    if (code == ErrorCode::io) local = LocalReplica::unreadable;
    opened = std::move(verified).error();
  }
  co_return opened;
}

}  // namespace hansa::registry
