// Decides which records a running push (catalog/running_pushes.h) may need, by the rules of ADR 103. The functions have
// the errors and the thread rule of Snapshot.
#pragma once

#include "catalog/query/snapshot.h"

namespace hansa::catalog {

// A part is spared for at most this many grace periods, so that a busy repository does not keep its garbage for ever.
inline constexpr int max_push_graces = 24;

// Returns true if a pushed manifest may be waiting for an index: a pusher has confirmed it, or it has no tag and has
// not lost a tag, a parent or its subject since its record was written.
Result<bool> is_possible_part(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                              const Stored<ManifestRecord>& manifest);

// Returns true if a push is running and may need `item`, which `rules` would otherwise let a sweep remove. That is
// - a manifest for which is_possible_part() holds,
// - a link that has not lost a parent since it was last pushed or confirmed, or
// - the tombstone of a collected manifest, whose blobs the push may have confirmed while a tag still kept them (H14).
Result<bool> running_push_may_need(Snapshot& view, const oci::RepositoryName& name, const SweepItem& item,
                                   const SweepRules& rules);

// Returns true if a push is running and the absent manifest `digest` may have been one of its parts. Once the tombstone
// of any possible part was removed early, that holds for every digest without a tombstone.
Result<bool> running_push_may_have_lost(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest);

}  // namespace hansa::catalog
