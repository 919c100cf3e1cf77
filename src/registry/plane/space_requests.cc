#include "registry/plane/space_requests.h"

namespace hansa::registry {
namespace {

// On a disk without copies, writes cause at most one round in this time.
constexpr io::Duration capacity_lifetime = std::chrono::seconds(1);

}  // namespace

std::optional<std::uint64_t> SpaceRequests::recent_capacity() {
  const MutexLock guard(mutex_);
  return !changed_ && clock_.monotonic() - measured_at_ < capacity_lifetime ? capacity_ : std::nullopt;
}

io::Task<void> SpaceRequests::request(std::uint64_t bytes, io::Duration limit) {
  if (bytes > recent_capacity().value_or(bytes)) co_return;
  std::uint64_t round = 0;
  {
    const MutexLock guard(mutex_);
    if (begun_ == 0) co_return;
    requests_.push_back(bytes);
    round = begun_ + 1;
  }
  work_.notify();
  const auto has_ended = [this, round] {
    mutex_.assume_held();
    return ended_ >= round;
  };
  [[maybe_unused]] const auto ended = co_await round_ended_.wait(has_ended, limit);
}

io::Task<bool> SpaceRequests::could_hold(std::uint64_t bytes, io::Duration limit) {
  const auto now = co_await level();
  if (!now || bytes <= now->usable()) co_return true;
  if (bytes > now->total) co_return false;
  if (!recent_capacity()) co_await request(0, limit);
  const MutexLock guard(mutex_);
  co_return bytes <= capacity_.value_or(bytes);
}

void SpaceRequests::note_change() {
  const MutexLock guard(mutex_);
  changed_ = true;
  work_.notify();
}

std::vector<std::uint64_t> SpaceRequests::begin_round() {
  const MutexLock guard(mutex_);
  ++begun_;
  if (std::exchange(changed_, false)) measured_at_ = {};
  return std::exchange(requests_, {});
}

void SpaceRequests::end_round(std::optional<std::uint64_t> capacity) {
  const MutexLock guard(mutex_);
  if (capacity) {
    capacity_ = capacity;
    measured_at_ = clock_.monotonic();
  }
  ended_ = begun_;
  round_ended_.notify();
}

}  // namespace hansa::registry
