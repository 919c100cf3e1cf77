// PartSender sends the parts of one multipart upload. They stay in flight when the request that delivered them ends, so
// a client that pushes in chunks uses as many connections as one that does not. Private to this module.
//
// Thread safety: one call at a time, from any executor.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/io/wakeup.h"
#include "bucket/environment.h"
#include "bucket/part_memory.h"

namespace hansa::bucket {

class PartSender : public std::enable_shared_from_this<PartSender> {
 public:
  PartSender(Environment& environment, object_store::ObjectStore& store, object_store::MultipartUpload upload)
      : environment_(environment), store_(store), upload_(std::move(upload)) {}

  const object_store::MultipartUpload& upload() const { return upload_; }
  std::size_t count() const;  // Includes the parts in flight.
  std::size_t in_flight() const;
  // Returns the error of a part that was lost. The driver has already retried it, and keeping it for a later request
  // would tie up its memory for as long as the bucket is away.
  std::optional<Error> failure() const;
  std::vector<object_store::UploadedPart> parts() const;  // REQUIRES: none is in flight or lost.

  // Starts to send the next part.
  void send(std::shared_ptr<PartBuffer> part);
  // Waits until at most `limit` parts are in flight. Fails with failure(), or with ErrorCode::cancelled.
  io::Task<Result<void>> await_at_most(std::size_t limit);
  // Cancels the parts in flight and waits for them.
  io::Task<void> stop();

 private:
  static io::Task<void> supervise(std::shared_ptr<PartSender> self, std::shared_ptr<PartBuffer> part,
                                  std::size_t index);
  io::Task<void> put(io::SharedBytes body, std::size_t index, bool& ended);

  Environment& environment_;
  object_store::ObjectStore& store_;
  const object_store::MultipartUpload upload_;
  mutable Mutex mutex_;
  std::vector<object_store::UploadedPart> parts_ HANSA_GUARDED_BY(mutex_);
  std::size_t in_flight_ HANSA_GUARDED_BY(mutex_) = 0;
  std::optional<Error> failure_ HANSA_GUARDED_BY(mutex_);
  io::Condition changed_{mutex_, "the parts of an upload"};
};

}  // namespace hansa::bucket
