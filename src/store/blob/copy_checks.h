// CopyChecks verifies the local copies of blobs for which another node has named this one as the source of wrong bytes
// (docs/design/blobs.md). Such a report proves nothing. Only a chunk that fails its checksum takes a copy out of
// service, in the same way as for any other read.
//
// Thread safety: all methods may be called from any executor.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "base/io/clock.h"
#include "base/log.h"
#include "base/lru.h"
#include "base/mutex.h"
#include "store/blob/store.h"

namespace hansa::blob {

inline constexpr io::Duration copy_check_interval = std::chrono::minutes(1);  // For one blob, between two checks.
inline constexpr std::uint64_t copy_check_bytes_per_second = 128 * MiB;       // For all blobs together.
// Each keeps a file open. A further copy is verified by its next reader.
inline constexpr std::size_t max_copy_checks = 64;

// The reader of a file whose chunks are trusted for a while after they were verified.
class TrustingReader : public BlobReader {
 public:
  // Makes all readers of the file verify each chunk again before they return it.
  virtual void forget_verification() = 0;
};

class CopyChecks {
 public:
  CopyChecks(io::Clock& clock, Logger& log) : clock_(clock), log_(log) {}

  // Ends the trust in `copy` at once, and queues its check. Ignores a blob whose check is running or recent, and a
  // reader that is not a TrustingReader. Returns true if the caller must start work().
  [[nodiscard]] bool add(const oci::Digest& digest, const std::shared_ptr<BlobReader>& copy);
  // Checks the queued copies until none is left. They take turns, so that a large one does not delay the others.
  io::Task<void> work();

 private:
  struct Check {
    oci::Digest digest;
    std::shared_ptr<BlobReader> copy;
    std::uint64_t offset = 0;  // The bytes before it are verified.
  };
  std::optional<Check> next();
  // Ends the turn of the check that next() has returned.
  void end_turn(Check check, bool is_finished);
  void remember(const oci::Digest& digest) HANSA_REQUIRES(mutex_);

  io::Clock& clock_;
  Logger& log_;
  Mutex mutex_;
  std::deque<Check> queue_ HANSA_GUARDED_BY(mutex_);
  bool is_working_ HANSA_GUARDED_BY(mutex_) = false;
  Lru<oci::Digest, io::MonotonicTime> checked_at_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::blob
