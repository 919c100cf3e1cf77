// PassedBlobs serves the blobs that this node cannot store (ADR 107). Each reader hashes the whole blob, and withholds
// the last bytes that its caller wants until the digest has matched (P4). It can only read forwards.
//
// Opening and reading fail with the errors of UpstreamOrigin. If the bytes are wrong, opening fails with
// ErrorCode::unavailable, and reading with ErrorCode::invalid. Beyond max_passed_blobs, opening waits for its turn.
//
// Thread safety: may be used from any executor. A reader must be used on the executor that opened it.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>

#include "base/io/semaphore.h"
#include "base/per_client_quota.h"
#include "extensions/mirror/blobs/arrival.h"
#include "extensions/mirror/blobs/owners.h"

namespace hansa::mirror {

inline constexpr std::size_t max_passed_blobs = 512;  // Per queue_of(). Each has a buffer of up to 1 MiB.

// Returns the offset after the last byte that `pull` reads, or nullopt if its ranges are not in ascending order.
std::optional<std::uint64_t> end_of_pull(const registry::BlobPull& pull, std::uint64_t size);

class PassedBlobs {
 public:
  using Opened = Result<std::shared_ptr<blob::BlobReader>>;
  PassedBlobs(Context& context, const Owners& owners) : context_(context), owners_(owners) {}

  // Returns when the first bytes have arrived. They come from `start`, which may be null, for as long as it has any,
  // and then from the upstream. Without `start`, the read joins the blob's chain in a cluster. Fails with
  // ErrorCode::out_of_space without end_of_pull().
  io::Task<Opened> open(BlobRequest request, registry::BlobPull pull, std::shared_ptr<io::ByteSource> start = nullptr);
  // Returns a reader of a running download that continues from the upstream if the local store fails halfway.
  std::shared_ptr<blob::BlobReader> follow(BlobRequest request, std::shared_ptr<Arrival> arrival,
                                           std::shared_ptr<blob::PartialBlob> partial,
                                           std::shared_ptr<blob::StagedReader> file);

 private:
  Context& context_;
  const Owners& owners_;
  io::PerClientSemaphore readers_{"blobs that are passed on without being stored", max_passed_blobs};
  // A client that stops reading must leave places to the others.
  io::PerClientSemaphore shares_{"blobs that are passed on to this client", default_client_quota(max_passed_blobs)};
};

}  // namespace hansa::mirror
