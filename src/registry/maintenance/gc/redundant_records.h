// The step of a collection cycle that removes redundant records (catalog/plan/plan_redundant.h).
#pragma once

#include <string>

#include "catalog/catalog.h"
#include "registry/maintenance/gc/record_remover.h"
#include "registry/maintenance/options.h"

namespace hansa::maintenance {

inline constexpr std::size_t redundant_removals_per_hour = 100'000;

// Returns how many records of one kind a cycle may remove. A periodic cycle leaves the rest to later ones, because it
// excludes other collections and because etcd needs a compaction to free what is deleted.
std::size_t redundant_removal_limit(bool manual, io::Duration interval);

// Removes up to `limit` redundant records of each kind from the repositories of `store`. Ends early without an
// error if the metadata store is full or another node becomes the leader, because no content waits for this step.
// REQUIRES: the caller holds the CollectionLock.
io::Task<Result<void>> sweep_redundant_records(catalog::Catalog& catalog, RecordRemover& remover,
                                               const Options& options, std::string store, std::size_t limit);

}  // namespace hansa::maintenance
