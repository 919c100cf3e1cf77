// Makes a standby a copy of its primary (docs/design/sites.md). One node of the standby does the work.
#pragma once

#include <chrono>

#include "catalog/jobs/runner.h"
#include "extensions/sites/links.h"

namespace hansa::sites {

inline constexpr io::Duration idle_round_interval = std::chrono::seconds(1);
inline constexpr io::Duration busy_round_interval = std::chrono::milliseconds(250);
// A scan pauses after this time, so that the next round can fetch new revocations.
inline constexpr io::Duration max_scan_time = std::chrono::seconds(1);
// An idle standby stores the time of its copy this often, so the reported age can be too high by as much.
inline constexpr io::Duration copy_time_precision = std::chrono::seconds(10);

// Follows the primary until the term or the role changes. It returns at once if another node does the work. Errors of
// the copying go to Progress::error, and others fail the task. The arguments must outlive it.
io::Task<Result<void>> follow_primary(const Ports& ports, Links& links, jobs::Round& round);

}  // namespace hansa::sites
