// A tag or manifest that is restored from the history gets back its old place in the order of pushes, so that retention
// does not take it for the newest. These functions find that place. They have the errors and the thread rule of
// Snapshot.
#pragma once

#include "catalog/query/snapshot.h"
#include "catalog/records/push_order.h"

namespace hansa::catalog {

// Returns the place of the last push of a manifest, also if it is deleted. An unknown one counts as pushed now.
Result<PushOrder> former_order(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest);

// Returns the place that the tag had when it last pointed to `digest`. If the history has no such change, returns the
// place of the manifest.
Result<PushOrder> former_order(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                               const oci::Tag& tag);

// Returns when `tag` was pushed, before it last lost the manifest. If the history does not say, returns the time of the
// manifest's last push, or 0.
Result<PushTime> former_push_time(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                                  const oci::Tag& tag);

}  // namespace hansa::catalog
