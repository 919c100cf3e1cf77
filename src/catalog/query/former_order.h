// Finds the place in the order of pushes that a restore from the history gives back. The functions follow the rules of
// Snapshot.
#pragma once

#include "catalog/query/snapshot.h"
#include "catalog/records/push_order.h"

namespace hansa::catalog {

// Returns the place of the last push of a manifest, also if it is deleted. An unknown one counts as pushed now.
Result<PushOrder> former_order(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest);

// Returns the place that the tag had when it last pointed to `digest`. If it never did, that of the manifest.
Result<PushOrder> former_order(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                               const oci::Tag& tag);

// Returns when `tag` was pushed, before it last lost the manifest. If the history does not say, returns the time of the
// manifest's last push, or 0.
Result<PushTime> former_push_time(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                                  const oci::Tag& tag);

}  // namespace hansa::catalog
