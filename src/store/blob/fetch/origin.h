// BlobOrigin is a place from which a Fetcher obtains a blob that is not stored locally, such as the peers of this node
// or a bucket. The origin decides whom to ask, how often to try and how many fetches may run. The Fetcher stores and
// verifies the bytes, so an origin need not be trusted.
//
// Thread safety: an object serves one fetch, and is used only on the executor that runs the fetch.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "base/io/byte_source.h"
#include "base/io/semaphore.h"
#include "store/blob/fetch/partial_blob.h"
#include "store/blob/store.h"

namespace hansa::blob {

struct FetchStatus {
  std::uint64_t offset = 0;         // The number of bytes received so far.
  std::function<bool()> is_urgent;  // Returns true once a client has joined. May be called until the fetch ends.
};

struct Transfer {
  std::uint64_t size = 0;                // Of the whole blob, in bytes.
  std::shared_ptr<io::ByteSource> body;  // The bytes from FetchStatus::offset on. May be null if there are none.
};

class BlobOrigin {
 public:
  virtual ~BlobOrigin() = default;

  // Waits until the fetch may begin. The permit is held until it ends.
  virtual io::Task<Result<io::Semaphore::Permit>> admit() = 0;
  // Starts a transfer. Must not fail with ErrorCode::io or out_of_space, which stand for the local disk.
  virtual io::Task<Result<Transfer>> open(FetchStatus status) = 0;
  // Handles a failure of open() or of its transfer. Success makes the Fetcher call open() again, and an error ends the
  // fetch. ErrorCode::invalid means that the bytes were wrong, and that the Fetcher has discarded them.
  // An error with ErrorCode::unavailable may be followed by another open() (origin_outage.h).
  virtual io::Task<Result<void>> recover(Error error, FetchStatus status) = 0;
  // Is called when the local store has made space for the blob, and again after the Fetcher has started over.
  virtual void on_partial(std::shared_ptr<PartialBlob>) {}
  // Is called when the blob has been verified and stored.
  virtual void on_stored(FetchStatus) {}
};

}  // namespace hansa::blob
