#include "store/blob/disk/headroom.h"

#include <fmt/core.h>

#include <algorithm>

namespace hansa::blob::disk {
namespace {

constexpr std::uint64_t max_reserve_divisor = 4;  // Reserve at most a quarter of the disk.

}  // namespace

Result<void> Headroom::check(std::uint64_t more) const {
  if (bytes_ == 0 && more == 0) return {};
  const auto space = disk_.space(path_);
  if (!space) return {};
  const std::uint64_t kept = std::min(bytes_ + (further_ ? further_() : 0), space->total / max_reserve_divisor);
  if (space->available >= kept && space->available - kept >= more) return {};
  return make_error(
      ErrorCode::out_of_space,
      fmt::format("the disk of {} has {} bytes free; {} are reserved for metadata{}", path_, space->available, kept,
                  more > 0 ? fmt::format(", and this upload needs {}", more) : ""));
}

}  // namespace hansa::blob::disk
