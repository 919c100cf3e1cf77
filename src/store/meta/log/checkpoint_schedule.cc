#include "store/meta/log/checkpoint_schedule.h"

#include <algorithm>

namespace hansa::meta::log {
namespace {

constexpr std::uint64_t checkpoint_bytes_per_log_byte = 2;
constexpr std::uint64_t entry_request_bytes = 4 * KiB;  // Each entry counts this much more, since it costs a request.
constexpr int spacings_per_retention = 12;

}  // namespace

std::uint64_t entries_per_checkpoint(std::uint64_t checkpoint_bytes) {
  return std::min(checkpoint_bytes / checkpoint_bytes_per_log_byte / entry_request_bytes, max_entries_per_checkpoint);
}

bool needs_checkpoint(const LogGrowth& growth, std::uint64_t checkpoint_bytes, const Timings& timings) {
  if (growth.entries == 0) return false;
  if (growth.age >= max_checkpoint_age) return true;
  const std::uint64_t log_bytes = growth.bytes + growth.entries * entry_request_bytes;
  const bool has_grown = growth.entries >= entries_per_checkpoint(checkpoint_bytes) ||
                         log_bytes >= checkpoint_bytes / checkpoint_bytes_per_log_byte;
  if (!has_grown) return false;
  const io::Duration spacing = std::min(timings.checkpoint_spacing, timings.retention / spacings_per_retention);
  if (growth.entries >= timings.checkpoint_entries && growth.age >= spacing) return true;
  return growth.age >= timings.checkpoint_interval;
}

}  // namespace hansa::meta::log
