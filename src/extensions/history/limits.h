// The limits of what the history keeps, and the decisions that follow from them (ADR 73). All functions are pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/bytes.h"

namespace hansa::history {

// The history of a namespace may keep so many times its quota. Otherwise a deletion after each push would evade it.
inline constexpr std::uint64_t kept_bytes_per_quota = 4;
inline constexpr std::uint64_t groups_at_kept_limit = 5;  // The registry may keep as many changes as so many groups.
inline constexpr std::uint64_t reserved_kept_fraction =
    10;                                                // In a full registry, a group has one such part of its limit.
inline constexpr std::uint64_t hard_bound_factor = 2;  // At this multiple of a limit, the whole group is refused.
inline constexpr std::uint64_t owner_restore_factor =
    3;  // An owner restores up to this multiple of the limit of changes.
inline constexpr std::uint64_t warning_percent = 80;
inline constexpr std::uint64_t shortened_percent = 90;  // Once a limit is reached, holds end until this much is left.
// A disk is nearly full if less than the larger of these is free. A small disk needs only a third of its size.
inline constexpr std::uint64_t min_free_disk_percent = 8;
inline constexpr std::uint64_t min_free_disk_bytes = 512 * MiB;

std::uint64_t percent_of(std::uint64_t value, std::uint64_t percent);  // Saturates.
std::uint64_t kept_bytes_limit(std::uint64_t quota);                   // A quota of 0 gives the largest number.

enum class Refused : std::uint8_t { nothing, repository, group };
// Decides about a push to `repository`. `amount` is what its group keeps within the minimum time, and `shares` says
// how that is divided among the repositories. With a limit of 100 and the shares {a: 90, b: 20}, only a is refused.
Refused refusal_of(const std::string& repository, std::uint64_t amount, std::uint64_t limit,
                   const std::map<std::string, std::uint64_t>& shares);

// What a node lacks.
struct Shortage {
  std::uint64_t disk_bytes = 0;
  bool metadata = false;
};
struct Capacity {  // In bytes. 0 means that there is no such limit.
  std::uint64_t disk_total = 0;
  std::uint64_t disk_available = 0;
  std::uint64_t disk_reserved = 0;  // With less free space, the disk counts as full.
  std::uint64_t metadata_used = 0;
  std::uint64_t metadata_limit = 0;
};
Shortage shortage_of(const Capacity& capacity);

}  // namespace hansa::history
