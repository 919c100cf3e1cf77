// Throttle applies reqConcurrent and reqPerSec to one URL. Downloads of blobs have their own slots, so that they cannot
// delay manifests, and so have ranges, whose slow clients would otherwise delay downloads. Background requests get at
// most half of each kind of slot, but at least one. Downloads of large blobs leave a quarter to the others.
//
// Thread safety: may be used from any executor.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <optional>

#include "base/io/clock.h"
#include "base/io/semaphore.h"
#include "base/mutex.h"
#include "net/upstream/remote/request.h"
#include "net/upstream/settings.h"

namespace hansa::upstream::remote {

// A client's request stops waiting for a slot if the upstream has answered no request of its kind for this long.
inline constexpr io::Duration max_slot_standstill = std::chrono::seconds(30);

class Throttle {
 public:
  struct Slot {
    std::optional<io::Semaphore::Permit> background;
    std::optional<io::Semaphore::Permit> large;
    io::Semaphore::Permit permit;
  };

  Throttle(const io::Clock& clock, const Settings& settings);

  // Waits for a slot, and fails with ErrorCode::too_many after syncTimeout or max_slot_standstill. The latter
  // does not apply to downloads, because healthy ones hold their slots for minutes.
  io::Task<Result<Slot>> enter(const Request& request);
  // Tells the waiting requests that the upstream has answered `request`.
  void note_answer(const Request& request) { ++slots_of(request).answers; }
  // Waits until the next request may be sent.
  io::Task<Result<void>> pace();

 private:
  struct Slots {
    explicit Slots(std::size_t count);
    io::Semaphore all;
    io::Semaphore background;
    io::Semaphore large;
    std::atomic<std::uint64_t> answers = 0;
  };
  Slots& slots_of(const Request& request);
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
