// Maintains the two marks in catalog_parent that a manifest passes on to its children and referrers: `tagged` if a tag
// leads to it, and `held` if an entry of the history does. Garbage collection uses neither.
//
// The functions fail only with the errors of SQLite. Thread safety: as for the connection.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "store/meta/sqlite/database.h"

namespace hansa::catalog {

// Returns the ids of the children and referrers of a parent.
Result<std::vector<std::int64_t>> dependents_of(meta::sqlite::Connection& connection, std::int64_t parent);

// Corrects the marks after these parents, their tags or their holds have changed, and adds the parents whose marks may
// have changed with them. It visits only what lies below them.
Result<void> update_marks(meta::sqlite::Connection& connection, std::set<std::int64_t>& parents);

}  // namespace hansa::catalog
