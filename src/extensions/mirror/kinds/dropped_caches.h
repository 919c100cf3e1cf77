// The job that finishes the removal of dropped caches (catalog::NameState::is_dropped). It is needed at a standby that
// has copied a new namespace, and after a removal was interrupted. Every node runs it, also without an upstream.
#pragma once

#include <chrono>

#include "base/log.h"
#include "catalog/catalog.h"

namespace hansa::mirror::kinds {

// A round reads one key. It scans the kinds only at the start, after a change of a namespace, and at the long interval.
inline constexpr io::Duration namespace_check_interval = std::chrono::seconds(5);
inline constexpr io::Duration dropped_cache_scan_interval = std::chrono::minutes(10);

// Runs until it is cancelled. The arguments must outlive the task.
io::Task<void> run_dropped_cache_job(catalog::Catalog& catalog, Logger& log);

}  // namespace hansa::mirror::kinds
