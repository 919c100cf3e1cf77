// The rules by which deadlines grow on slow machines. The functions are pure. See docs/design/health.md.
#pragma once

#include <algorithm>

#include "base/io/clock.h"

namespace hansa::io {

inline constexpr Duration max_stretched_deadline = std::chrono::minutes(2);
// The fixed deadlines allow for commits that take this long.
inline constexpr Duration nominal_commit_latency = std::chrono::milliseconds(200);
// A replica needs up to four fsyncs, and may wait for those of other replicas.
inline constexpr int syncs_per_call = 20;

// Returns the deadline for work that gets `base` on a fast metadata store, if a commit takes `latency`.
constexpr Duration stretch_for_commits(Duration base, Duration latency) {
  if (latency <= nominal_commit_latency || base >= max_stretched_deadline) return base;
  const auto measured = milliseconds_in(std::min(latency, max_stretched_deadline));
  return std::min(base * measured / milliseconds_in(nominal_commit_latency), max_stretched_deadline);
}

// Returns the deadline for a call that gets `base` on a fast disk, if one fsync takes `latency`.
constexpr Duration stretch_for_syncs(Duration base, Duration latency) {
  const Duration added = std::min(latency, max_stretched_deadline) * syncs_per_call;
  return std::max(base, std::min(base + added, max_stretched_deadline));
}

}  // namespace hansa::io
