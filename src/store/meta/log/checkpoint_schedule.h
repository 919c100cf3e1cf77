// Decides when the next checkpoint is written. A checkpoint contains every record, so it waits until the log has grown
// by half the size of the last one. The bytes of all checkpoints are then proportional to the changes. For example, a
// checkpoint of 40 MiB is replaced after at most 5,120 entries. The functions are pure. Private to this module.
#pragma once

#include <chrono>
#include <cstdint>

#include "store/meta/log/store.h"

namespace hansa::meta::log {

// However large the checkpoint is, the next one waits for no more entries than this, because a new node replays them.
inline constexpr std::uint64_t max_entries_per_checkpoint = 50'000;
// It also waits no longer than this, because later changes are gone if the log and all views are lost.
inline constexpr io::Duration max_checkpoint_age = std::chrono::hours(12);

// What has happened since the newest checkpoint.
struct LogGrowth {
  std::uint64_t entries = 0;
  std::uint64_t bytes = 0;  // Of those entries. It may be too low, because a process counts only from its start.
  io::Duration age{};
};

// `checkpoint_bytes` is the size of the newest checkpoint in the bucket.
bool needs_checkpoint(const LogGrowth& growth, std::uint64_t checkpoint_bytes, const Timings& timings);
// Returns the largest number of entries for which the size of a checkpoint delays the next one. A search for entries
// behind a gap must reach at least this far.
std::uint64_t entries_per_checkpoint(std::uint64_t checkpoint_bytes);

}  // namespace hansa::meta::log
