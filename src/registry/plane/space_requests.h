// SpaceRequests connects the writers that find this node's disk short with the one task that evicts mirrored copies
// (ADR 107). The task works in rounds. Before its first round, and so without a mirror, no request waits.
//
// Thread safety: may be used from any executor.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "base/io/wakeup.h"

namespace hansa::registry {

// The space of a disk, in bytes.
struct DiskLevel {
  std::uint64_t total = 0;
  std::uint64_t available = 0;
  std::uint64_t reserved = 0;  // For the metadata. Blobs cannot use it.
  std::uint64_t min_free = 0;  // With less available, the disk is short.

  std::uint64_t usable() const { return available > reserved ? available - reserved : 0; }
};

class SpaceRequests {
 public:
  using Measure = std::function<Result<DiskLevel>()>;  // Blocks, and must be thread-safe.
  SpaceRequests(const io::Clock& clock, Measure measure) : clock_(clock), measure_(std::move(measure)) {}

  io::Task<Result<DiskLevel>> level() const { return io::blocking(io::Pool::disk, Measure(measure_)); }

  // ---- For writers ----

  // Asks that `bytes` become usable, and waits at most `limit` for the round that tries. The caller measures again.
  io::Task<void> request(std::uint64_t bytes, io::Duration limit);
  // Returns false if `bytes` would not fit even without any copy. Evicts nothing for them. Returns true if the answer
  // is unknown after `limit`.
  io::Task<bool> could_hold(std::uint64_t bytes, io::Duration limit);
  // Tells the task that a copy was stored or given up.
  void note_change();

  // ---- For the evicting task ----

  // Waits for a request, a change or the end of `limit`. Returns false if it is cancelled.
  io::Task<bool> await_work(io::Duration limit) { return work_.wait(limit); }
  // Returns the bytes that each request since the previous round needs.
  std::vector<std::uint64_t> begin_round();
  // `capacity` is what would be usable without any copy, if the round has measured that.
  void end_round(std::optional<std::uint64_t> capacity);

 private:
  std::optional<std::uint64_t> recent_capacity();

  const io::Clock& clock_;
  const Measure measure_;
  io::Wakeup work_;
  Mutex mutex_;
  std::vector<std::uint64_t> requests_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t begun_ HANSA_GUARDED_BY(mutex_) = 0;  // Rounds.
  std::uint64_t ended_ HANSA_GUARDED_BY(mutex_) = 0;
  std::optional<std::uint64_t> capacity_ HANSA_GUARDED_BY(mutex_);
  io::MonotonicTime measured_at_ HANSA_GUARDED_BY(mutex_);
  bool changed_ HANSA_GUARDED_BY(mutex_) = false;  // Since the latest round began.
  io::Condition round_ended_{mutex_, "space on the disk"};
};

}  // namespace hansa::registry
