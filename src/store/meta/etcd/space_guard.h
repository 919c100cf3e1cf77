// SpaceGuard applies the limits of space.h to the commits of one node.
//
// A periodic measurement would let a burst of commits pass all limits at once. So the members together write only a
// small part of the quota before they measure again.
//
// Thread safety: all methods may be called from any executor.
#pragma once

#include <functional>

#include "base/io/single_flight.h"
#include "base/log.h"
#include "base/mutex.h"
#include "store/meta/etcd/space.h"

namespace hansa::meta::etcd {

// How long a removal waits for the compaction of a managed etcd before it is refused.
inline constexpr io::Duration max_wait_for_space = std::chrono::seconds(20);

constexpr bool is_removal(Purpose purpose) {
  return purpose == Purpose::deletion || purpose == Purpose::cleanup;
}

class SpaceGuard {
 public:
  using ReadStatus = std::function<io::Task<Result<StatusReply>>()>;
  SpaceGuard(io::Clock& clock, Logger& log, SpaceState initial, ReadStatus read_status)
      : clock_(clock), log_(log), read_status_(std::move(read_status)), state_(initial) {}

  // Returns when `commit` may be sent by one of so many `members`. Fails with ErrorCode::out_of_space or cancelled.
  io::Task<Result<void>> admit(const Commit& commit, std::size_t members);
  void record(const StatusReply& status);
  // Notes that etcd itself has refused a write for lack of space, and returns the error for the caller.
  Error record_refusal();
  SpaceState state() const;

 private:
  // Counts `bytes` as written. Returns false, and counts nothing, if the size must be measured first.
  bool charge(std::uint64_t bytes, std::size_t members);
  io::Task<Result<void>> measure(io::Duration delay);
  SpaceState set_size(const DatabaseSize& size);

  io::Clock& clock_;
  Logger& log_;
  const ReadStatus read_status_;
  io::SingleFlight<io::Duration, void> measurements_;  // By delay.
  mutable Mutex mutex_;
  SpaceState state_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t unmeasured_bytes_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::meta::etcd
