#include "net/upstream/remote/throttle.h"

#include <algorithm>
#include <utility>

#include "base/io/wait.h"

namespace hansa::upstream::remote {
namespace {

constexpr double max_interval_seconds = 3600;

io::Duration request_interval(double per_second) {
  if (per_second <= 0) return {};
  const std::chrono::duration<double> seconds(std::min(1 / per_second, max_interval_seconds));
  return std::chrono::duration_cast<io::Duration>(seconds);
}

}  // namespace

io::Duration slot_timeout(io::Duration sync_timeout, RequestKind kind, bool background) {
  return background || kind == RequestKind::blob ? sync_timeout : std::min(sync_timeout, max_foreground_slot_wait);
}

Throttle::Slots::Slots(std::size_t count)
    : all("requests to an upstream registry", count),
      background("background requests to an upstream registry", std::max<std::size_t>(count / 2, 1)) {}

Throttle::Throttle(const io::Clock& clock, const Settings& settings)
    : clock_(clock),
      timeout_(settings.sync_timeout),
      interval_(request_interval(settings.requests_per_second)),
      blobs_(settings.concurrent_requests),
      ranges_(settings.concurrent_requests),
      others_(settings.concurrent_requests) {}

io::Task<Result<Throttle::Slot>> Throttle::enter(const Request& request) {
  const RequestKind kind = request.is_range ? RequestKind::lookup : request.kind;
  Slots& slots = request.is_range ? ranges_ : kind == RequestKind::blob ? blobs_ : others_;
  std::optional<io::Semaphore::Permit> share;
  if (request.background) {
    HANSA_CO_TRY(auto taken, co_await slots.background.take(timeout_));
    share.emplace(std::move(taken));
  }
  HANSA_CO_TRY(auto permit, co_await slots.all.take(slot_timeout(timeout_, kind, request.background)));
  co_return Slot{std::move(share), std::move(permit)};
}

io::Duration Throttle::reserve_turn() {
  const MutexLock lock(mutex_);
  const io::MonotonicTime now = clock_.monotonic();
  const io::MonotonicTime turn = std::max(next_turn_, now);
  next_turn_ = turn + interval_;
  return turn - now;
}

io::Task<Result<void>> Throttle::pace() {
  const io::Duration wait = reserve_turn();
  if (wait == io::Duration::zero()) co_return {};
  co_return co_await io::sleep_for(wait);
}

}  // namespace hansa::upstream::remote
