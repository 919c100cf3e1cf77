#include "host/bootstrap/etcd_reserve.h"

#include <algorithm>

namespace hansa::bootstrap {

Result<void> EtcdReserve::keep() {
  // An exhausted quota does not show in the free space, so the reserve would at once take back what it has released.
  constexpr io::Duration pause_after_release = std::chrono::minutes(10);
  const MutexLock guard(mutex_);
  if (released_at_ && clock_.monotonic() - *released_at_ < pause_after_release) return {};
  last_release_ = 0;
  return disk_.info(directory_ + "/member") ? reserve_.keep() : Result<void>();
}

void EtcdReserve::before_start() {
  constexpr std::uint64_t first_release = 512 * KiB;
  const MutexLock guard(mutex_);
  if (last_release_ == 0 && !reserve_.is_needed()) return;
  last_release_ = std::clamp(2 * last_release_, first_release, etcd_reserve_bytes);
  released_at_ = clock_.monotonic();
  if (reserve_.release(last_release_)) {
    log_.warn("released reserved space so that etcd can start on a full disk; free disk space now",
              {{"path", directory_}});
  }
  reserve_.release_for_new_file();  // For the process id.
  reserve_.release_for_new_file();  // For etcd's next segment.
}

}  // namespace hansa::bootstrap
