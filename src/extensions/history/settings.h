// The settings of the history (extensions.history). Times are measured by the GC clock.
#pragma once

#include <chrono>
#include <cstdint>

#include "base/io/clock.h"

namespace hansa::history {

// A change is one tag in one entry, one deleted manifest, or one administrative entry.
struct Settings {
  io::Duration keep_content_for = {};  // Where Owners names no time.
  io::Duration keep_entries_for = std::chrono::days(90);
  std::uint64_t max_changes = 100'000;       // Of those that keep nothing: of tags, and again administrative ones.
  std::uint64_t max_kept_changes = 100'000;  // See catalog::HistoryRules::max_kept.
};

}  // namespace hansa::history
