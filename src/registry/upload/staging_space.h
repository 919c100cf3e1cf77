// StagingSpace keeps unfinished uploads from occupying a disk that other pushes need. It refuses a body that cannot
// fit, and discards abandoned uploads while space is short. See docs/design/blobs.md.
//
// It measures idle time with this node's clock, because the GC clock stops when a full disk refuses commits.
//
// Thread safety: reclaim() belongs to one task. The other methods are thread-safe. The constructor's arguments must
// outlive this object.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "registry/upload/sessions.h"

namespace hansa::registry {

// While space is short, an upload is discarded after this time without a request.
inline constexpr io::Duration idle_limit_when_short = std::chrono::minutes(1);
// The same for a file from before the start. A client that still wants it has been retrying during the restart.
inline constexpr io::Duration leftover_limit_when_short = std::chrono::seconds(10);
// An upload that is refused for lack of space is discarded if it has more bytes than this, and is otherwise resumable.
inline constexpr std::uint64_t max_kept_after_refusal = 1 * MiB;

class StagingSpace {
 public:
  StagingSpace(catalog::Catalog& catalog, BlobPlane& plane, UploadSessions& sessions, Logger& log)
      : catalog_(catalog), plane_(plane), sessions_(sessions), log_(log) {}

  // Fails with ErrorCode::out_of_space if a body of `declared` bytes would not fit now. This reserves nothing.
  io::Task<Result<void>> admit(std::uint64_t declared);
  // Records that the disk has refused a write.
  void note_shortage();
  // Implements RegistryService::reclaim_uploads().
  io::Task<Result<void>> reclaim(bool disk_is_short);
  UploadBytes bytes() const;

 private:
  io::Task<Result<void>> update_leftovers();

  catalog::Catalog& catalog_;
  BlobPlane& plane_;
  UploadSessions& sessions_;
  Logger& log_;
  std::atomic<io::Duration> short_until_{};  // Since boot.
  std::optional<io::BootTime> started_;      // When the leftovers were found.
  // The sizes of the staged files from before the start that nothing has reopened, by id.
  std::map<std::string, std::uint64_t> leftovers_;
  std::atomic<std::uint64_t> leftover_bytes_ = 0;
};

}  // namespace hansa::registry
