// The limits of what the history keeps, and the decisions that follow from them (ADR 65). All functions are pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/bytes.h"

namespace hansa::history {

// A *group* is all repositories whose names have the same first component, whether or not that is a namespace.

// The history of a namespace may keep this multiple of its quota. Without a limit, a client could evade the quota by
// deleting each image after its push.
inline constexpr std::uint64_t kept_bytes_per_quota = 4;
// The whole registry may keep this multiple of Settings::max_kept_changes.
inline constexpr std::uint64_t groups_at_kept_limit = 5;
// When the registry reaches that, the limit of each group is divided by this. Groups that keep little can still push.
inline constexpr std::uint64_t full_registry_divisor = 10;
// At a limit, only the repository that keeps the most is refused. At this multiple of it, the whole group is.
inline constexpr std::uint64_t hard_bound_factor = 2;
// An owner may restore up to this multiple of the limit of changes. It exceeds hard_bound_factor, so that the owner can
// undo the pushes that filled the history.
inline constexpr std::uint64_t owner_restore_factor = 3;
inline constexpr std::uint64_t warning_percent = 80;    // From this share of a limit on, there is a warning.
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
  std::uint64_t disk_bytes = 0;  // How much more should be free on its disk.
  bool metadata = false;         // The metadata store is nearly full.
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
