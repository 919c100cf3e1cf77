// Throttle applies reqConcurrent and reqPerSec to one URL. Downloads of blobs have their own slots, so that they cannot
// delay manifests, and so have ranges, whose slow clients would otherwise delay downloads. Background requests get at
// most half of each kind of slot, but at least one.
//
// Thread safety: may be used from any executor.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>

#include "base/io/clock.h"
#include "base/io/semaphore.h"
#include "base/mutex.h"
#include "net/upstream/remote/request.h"
#include "net/upstream/settings.h"

namespace hansa::upstream::remote {

inline constexpr io::Duration max_foreground_slot_wait = std::chrono::seconds(30);

// Returns how long a request may wait for a slot. Healthy downloads hold theirs for minutes, so the next one waits too.
io::Duration slot_timeout(io::Duration sync_timeout, RequestKind kind, bool background);

class Throttle {
 public:
  struct Slot {
    std::optional<io::Semaphore::Permit> background;
    io::Semaphore::Permit permit;
  };

  Throttle(const io::Clock& clock, const Settings& settings);

  // Waits for a slot, and fails with ErrorCode::too_many after slot_timeout(). A range waits like a lookup.
  io::Task<Result<Slot>> enter(const Request& request);
  // Waits until the next request may be sent.
  io::Task<Result<void>> pace();

 private:
  struct Slots {
    explicit Slots(std::size_t count);
    io::Semaphore all;
    io::Semaphore background;
  };
  io::Duration reserve_turn();

  const io::Clock& clock_;
  const io::Duration timeout_;
  const io::Duration interval_;
  Slots blobs_;
  Slots ranges_;
  Slots others_;
  Mutex mutex_;
  io::MonotonicTime next_turn_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::upstream::remote
