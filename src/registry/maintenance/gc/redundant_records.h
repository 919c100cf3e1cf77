// The step of a collection cycle that removes redundant records (catalog/plan/plan_redundant.h).
#pragma once

#include <string>

#include "catalog/catalog.h"
#include "registry/maintenance/gc/record_remover.h"
#include "registry/maintenance/options.h"

namespace hansa::maintenance {

// Removes the redundant records of the repositories of `store`. Ends early without an error if the metadata store is
// full or another node becomes the leader, because no content waits for this step.
// REQUIRES: the caller holds the CollectionLock.
io::Task<Result<void>> sweep_redundant_records(catalog::Catalog& catalog, RecordRemover& remover,
                                               const Options& options, std::string store);

}  // namespace hansa::maintenance
