// BlobChecker gives the Scrubber access to stored bytes. storage/disk_checker.h and storage/bucket_checker.h implement
// it.
//
// Thread safety: one scrub at a time may use it, from any executor. Only the periodic scrub calls the last two methods.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/io/clock.h"
#include "base/io/task.h"
#include "base/result.h"
#include "catalog/jobs/runner.h"
#include "store/blob/store.h"

namespace hansa::maintenance {

class BlobChecker {
 public:
  virtual ~BlobChecker() = default;
  // Returns about `limit` stored blobs with digests greater than `after`, in order, or none at the end.
  virtual io::Task<Result<std::vector<blob::StoredBlob>>> list(std::optional<oci::Digest> after, std::size_t limit) = 0;
  // Returns how many items list() has skipped so far because it could not read them.
  virtual std::uint64_t unlisted() const = 0;
  // Hashes the blob. On a mismatch, takes it out of service and fails with ErrorCode::corrupt. Fails with ErrorCode::io
  // if only this blob is unreadable. An absent blob is not an error.
  virtual io::Task<Result<void>> check(oci::Digest digest) = 0;
  // Returns the digests whose bytes are absent or out of service.
  virtual io::Task<Result<std::vector<oci::Digest>>> absent(std::vector<oci::Digest> digests) = 0;

  // Returns zero if this node must run the periodic scrub now, and otherwise the time after which to ask again.
  virtual io::Task<Result<io::Duration>> time_until_turn(jobs::Round& round) = 0;
  // Reports that this node has finished the periodic scrub.
  virtual io::Task<Result<void>> end_turn() = 0;
};

}  // namespace hansa::maintenance
