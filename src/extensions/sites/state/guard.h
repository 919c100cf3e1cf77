// Every commit that writes a shared record passes this guard, whichever command, route or task has planned it.
#pragma once

#include <cstddef>

#include "base/bytes.h"
#include "catalog/plan/plan.h"
#include "extensions/sites/state/entry.h"

namespace hansa::sites {

inline constexpr std::size_t max_shared_bytes = 128 * KiB;  // Of a record. It must fit in one commit with its entry.
// Of a record and its entry without the revocations, for which the rest of a commit is reserved.
inline constexpr std::size_t max_attributed_bytes = 300 * KiB;
inline constexpr std::size_t max_shared_changes = 25;  // So many robots always fit in one commit with their entries.

// A catalog::Amendment. At a primary it adds the changed entries to the commit, and fails with ErrorCode::invalid if
// they do not fit. At another paired site it fails with ErrorCode::wrong_state, unless the plan stores a login,
// disables a user or a robot, lifts such a disable, or revokes an API key.
Result<void> guard_access(const catalog::Planning& planning, catalog::Plan& plan);

// Fails with ErrorCode::invalid beyond max_shared_bytes.
Result<void> check_shared_size(const std::string& key, const Json& value);

}  // namespace hansa::sites
