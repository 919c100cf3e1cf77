// Ends the temporary states of namespaces, each of which has a Pending record.
#pragma once

#include "catalog/catalog.h"
#include "extensions/history/owners.h"

namespace hansa::namespaces {

// Removes the deleted namespaces whose minimum time is over, and the exemptions of those that fit their lowered quota.
// Several nodes may do so at once. It goes on after an error, and returns the last one.
io::Task<Result<void>> settle_pending(catalog::Catalog& catalog, history::Service& history);

}  // namespace hansa::namespaces
