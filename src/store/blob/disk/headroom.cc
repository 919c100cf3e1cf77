#include "store/blob/disk/headroom.h"

#include <algorithm>

namespace hansa::blob::disk {
namespace {

constexpr std::uint64_t max_reserve_divisor = 4;  // Reserve at most a quarter of the disk.

}  // namespace

Result<void> Headroom::check(std::uint64_t more) const {
  if (bytes_ == 0 && more == 0) return {};
  const auto space = disk_.space(path_);
  if (!space) return {};
  const std::uint64_t kept = std::min(bytes_, space->total / max_reserve_divisor);
  if (space->available >= kept && space->available - kept >= more) return {};
  return make_error(ErrorCode::out_of_space, "the disk of " + path_ + " has " + std::to_string(space->available) +
                                                 " bytes free; " + std::to_string(kept) + " are reserved for metadata" +
                                                 (more > 0 ? ", and this upload needs " + std::to_string(more) : "") +
                                                 "; free up space or delete images");
}

}  // namespace hansa::blob::disk
