// Queries for the pulls of a repository. The results are keyed by pull_id() and are complete, so the
// time is proportional to the pulled references of the repository. The rules of snapshot.h apply.
#pragma once

#include "catalog/query/snapshot.h"
#include "catalog/records/pull_records.h"

namespace hansa::catalog {

// Returns the pulls that have been folded (catalog/plan/counter_plan.h).
Result<PullCounts> folded_pulls(Snapshot& view, const oci::RepositoryName& name);
// Also includes the batches that wait to be folded.
Result<PullCounts> committed_pulls(Snapshot& view, const oci::RepositoryName& name);
// Returns only the pulls of those batches.
Result<PullCounts> unfolded_pulls(Snapshot& view, const oci::RepositoryName& name);

}  // namespace hansa::catalog
