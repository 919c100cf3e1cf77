#include "store/blob/copy_checks.h"

#include <algorithm>
#include <utility>

#include "base/io/wait.h"

namespace hansa::blob {
namespace {

constexpr std::uint64_t copy_check_turn_bytes = 4 * MiB;
constexpr std::size_t max_remembered_copy_checks = 4096;

io::Duration time_of_copy_check(std::uint64_t bytes) {
  constexpr std::uint64_t microseconds_per_second = 1'000'000;
  return std::chrono::microseconds(std::max<std::uint64_t>(bytes, chunk_size) * microseconds_per_second /
                                   copy_check_bytes_per_second);
}

}  // namespace

bool CopyChecks::add(const oci::Digest& digest, const std::shared_ptr<BlobReader>& copy) {
  auto* const file = dynamic_cast<TrustingReader*>(copy.get());
  if (file == nullptr) return false;
  const MutexLock guard(mutex_);
  const io::MonotonicTime* const checked_at = checked_at_.peek(digest);
  if (checked_at != nullptr && clock_.monotonic() - *checked_at < copy_check_interval) return false;
  if (std::ranges::count(queue_, digest, &Check::digest) > 0) return false;
  remember(digest);
  file->forget_verification();
  if (queue_.size() >= max_copy_checks) return false;
  queue_.push_back({.digest = digest, .copy = copy});
  return !std::exchange(is_working_, true);
}

void CopyChecks::remember(const oci::Digest& digest) {
  checked_at_.put(digest, clock_.monotonic(), 0);
  if (checked_at_.size() > max_remembered_copy_checks) checked_at_.take_oldest();
}

std::optional<CopyChecks::Check> CopyChecks::next() {
  const MutexLock guard(mutex_);
  is_working_ = !queue_.empty();
  if (queue_.empty()) return std::nullopt;
  return queue_.front();
}

// The argument keeps the file open until the lock is released.
void CopyChecks::end_turn(Check check, bool is_finished) {
  const MutexLock guard(mutex_);
  queue_.pop_front();
  if (is_finished) {
    remember(check.digest);
  } else {
    queue_.push_back(std::move(check));
  }
}

io::Task<void> CopyChecks::work() {
  while (auto check = next()) {
    const std::uint64_t length = std::min(copy_check_turn_bytes, check->copy->size() - check->offset);
    // After a failure, the reader has dealt with its file and has logged that.
    const auto verified = co_await check->copy->verify(check->offset, length);
    check->offset += length;
    const bool is_sound = verified && check->offset == check->copy->size();
    if (is_sound) {
      log_.info("found no damage in a blob for which another node has reported wrong bytes",
                {{"digest", check->digest.text()}});
    }
    // A cancellation ends each remaining check after one turn.
    const auto paused = co_await io::sleep_for(time_of_copy_check(length));
    end_turn(*std::move(check), is_sound || !verified || !paused);
  }
}

}  // namespace hansa::blob
