#include "net/upstream/remote/throttle.h"

#include <algorithm>
#include <utility>

#include "base/io/stall_timeout.h"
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

Throttle::Slots::Slots(std::size_t count)
    : all("requests to an upstream registry", count),
      background("background requests to an upstream registry", std::max<std::size_t>(count / 2, 1)),
      large("downloads of large blobs from an upstream registry", count - count / 4) {}

Throttle::Throttle(const io::Clock& clock, const Settings& settings)
    : clock_(clock),
      timeout_(settings.sync_timeout),
      interval_(request_interval(settings.requests_per_second)),
      blobs_(settings.concurrent_requests),
      ranges_(settings.concurrent_requests),
      others_(settings.concurrent_requests) {}

Throttle::Slots& Throttle::slots_of(const Request& request) {
  return request.is_range ? ranges_ : request.kind == RequestKind::blob ? blobs_ : others_;
}

io::Task<Result<Throttle::Slot>> Throttle::enter(const Request& request) {
  Slots& slots = slots_of(request);
  std::optional<io::Semaphore::Permit> share;
  if (request.background) {
    HANSA_CO_TRY(auto taken, co_await slots.background.take(timeout_));
    share.emplace(std::move(taken));
  }
  std::optional<io::Semaphore::Permit> large;
  if (request.large) {
    HANSA_CO_TRY(auto taken, co_await slots.large.take(timeout_));
    large.emplace(std::move(taken));
  }
  auto turn = slots.all.take(timeout_);
  if (!request.background && &slots != &blobs_) {
    turn = io::with_stall_timeout([] { return max_slot_standstill; }, [&slots] { return slots.answers.load(); },
                                  std::move(turn));
  }
  auto permit = co_await std::move(turn);
  if (permit) co_return Slot{std::move(share), std::move(large), *std::move(permit)};
  if (permit.error().code != ErrorCode::timeout) co_return permit.error();
  co_return make_error(ErrorCode::too_many, "too many requests wait for an upstream registry; try again later");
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
