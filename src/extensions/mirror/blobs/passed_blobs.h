// PassedBlobs supplies the origin and the queues for the blobs that a blob::Loader serves from memory, because this
// node cannot store them (ADR 107).
//
// Opening and reading fail with the errors of UpstreamOrigin. If the bytes are wrong, opening fails with
// ErrorCode::unavailable, and reading with ErrorCode::invalid. Beyond max_passed_blobs, opening waits for its turn.
//
// Thread safety: may be used from any executor. A reader must be used on the executor that opened it.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "base/io/semaphore.h"
#include "base/per_client_quota.h"
#include "extensions/mirror/blobs/owners.h"
#include "store/blob/fetch/loader.h"

namespace hansa::mirror {

inline constexpr std::size_t max_passed_blobs = 512;  // Per queue_of(). Each has a buffer of up to 1 MiB.

class PassedBlobs {
 public:
  using Opened = Result<std::shared_ptr<blob::BlobReader>>;
  PassedBlobs(Context& context, const Owners& owners, blob::Loader& loader)
      : context_(context), owners_(owners), loader_(loader) {}

  // Returns when the first bytes have arrived. They come from `start`, which may be null, for as long as it has any,
  // and then from the upstream. Without `start`, the read joins the blob's chain in a cluster. Fails with
  // ErrorCode::out_of_space unless the ranges are in ascending order.
  io::Task<Opened> open(BlobRequest request, registry::BlobPull pull, std::shared_ptr<io::ByteSource> start = nullptr);
  // Returns the load for a reader that follows a download, and continues from the upstream if the local store fails.
  blob::Load load_of(const BlobRequest& request);

 private:
  io::Task<Result<ResourceBudget::Handle>> admit(BlobRequest request, std::string client);

  Context& context_;
  const Owners& owners_;
  blob::Loader& loader_;
  io::PerClientSemaphore readers_{"blobs that are passed on without being stored", max_passed_blobs};
  // A client that stops reading must leave places to the others.
  io::PerClientSemaphore shares_{"blobs that are passed on to this client", default_client_quota(max_passed_blobs)};
};

}  // namespace hansa::mirror
