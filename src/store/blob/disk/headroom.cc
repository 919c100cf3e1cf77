#include "store/blob/disk/headroom.h"

#include <fmt/core.h>

#include <algorithm>

namespace hansa::blob::disk {
namespace {

constexpr std::uint64_t max_reserve_divisor = 4;  // Reserve at most a quarter of the disk.

}  // namespace

std::uint64_t Headroom::reserved(std::uint64_t total) const {
  return std::min(bytes_ + (further_ ? further_() : 0), total / max_reserve_divisor);
}

Result<void> Headroom::check(std::uint64_t more) const {
  if (bytes_ == 0 && more == 0) return {};
  const auto space = disk_.space(path_);
  if (!space) return {};
  const std::uint64_t kept = reserved(space->total);
  if (space->available >= kept && space->available - kept >= more) return {};
  std::string message =
      fmt::format("the disk of {} has {} bytes free; {} are reserved for metadata", path_, space->available, kept);
  if (more > 0) message += fmt::format(", and this upload needs {}", more);
  // Uploads stop at the reserve, so they cannot have used this much.
  if (space->available < kept / 2) message += "; other files have used the reserve, so remove them or enlarge the disk";
  return make_error(ErrorCode::out_of_space, std::move(message));
}

}  // namespace hansa::blob::disk
