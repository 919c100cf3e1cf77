#include "cluster/placement/free_space.h"

#include <algorithm>

#include "base/bytes.h"

namespace hansa::cluster {

std::uint64_t effective_min_free(io::DiskSpace space, std::uint64_t min_free) {
  constexpr std::uint64_t usual_divisor = 50;
  constexpr std::uint64_t least_divisor = 3;
  if (min_free != 0) return min_free;
  return std::min(std::max<std::uint64_t>(space.total / usual_divisor, GiB), space.total / least_divisor);
}

bool is_disk_full(io::DiskSpace space, std::uint64_t min_free, bool was_full) {
  constexpr std::uint64_t margin_divisor = 4;
  min_free = effective_min_free(space, min_free);
  return space.available < min_free || (was_full && space.available - min_free < min_free / margin_divisor);
}

bool FreeSpace::is_full() {
  if (const auto space = disk_.space(path_)) full_ = is_disk_full(*space, min_free_, full_);
  return full_;
}

}  // namespace hansa::cluster
