// Removes a cache with all its content. Thread safety: as for Catalog.
#pragma once

#include "catalog/catalog.h"
#include "catalog/plan/plan_kind.h"

namespace hansa::catalog {

// Submits plan_drop_cache() until nothing is left, and fails like Catalog::submit(). Several nodes may drop one cache
// at the same time, and a later call continues an interrupted one.
io::Task<Result<void>> drop_cache(Catalog& catalog, oci::RepositoryName name, AfterDrop after);

// Calls drop_cache() for each name that starts with `prefix` and has NameState::is_dropped in this node's view.
io::Task<Result<void>> remove_dropped_caches(Catalog& catalog, std::string prefix);

}  // namespace hansa::catalog
