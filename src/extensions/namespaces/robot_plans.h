// The part of plan_edit() that changes robots. The rules and the errors are those of plans.h.
#pragma once

#include <cstddef>
#include <cstdint>

#include "extensions/namespaces/plans.h"

namespace hansa::namespaces {

// A file cannot give a robot one of its last secrets again, because that secret may have been replaced after a leak.
inline constexpr std::size_t max_replaced_secrets = 32;
// The same applies to the last secrets of the deleted robots of a namespace.
inline constexpr std::size_t max_deleted_secrets = 512;

// Adds the changes of the robots of `out.record` to `commit` and to `out`. The caller stores `out.record`.
Result<void> edit_robots(const catalog::Planning& planning, const Edit& edit, meta::Commit& commit, Outcome& out);
// Fails with denied if a credential that expires at the Unix time `latest_ms` would obtain a secret that outlives it,
// or prolong or enable one that it may know. `out` is the result of edit_robots().
Result<void> check_lifetimes(catalog::Snapshot& view, const Edit& edit, std::int64_t latest_ms, const Outcome& out);

}  // namespace hansa::namespaces
