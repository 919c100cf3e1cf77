// Says which digests were purged from a repository. The activity log is the only lasting record of that: a purged
// tombstone is collected, and an administrator can purge a digest that the repository never had. A standby copies these
// entries from its primary (docs/design/sites.md).
//
// Purged content returns to a hosted repository only through a client's push. The planners of all other ways in, which
// are polling rules and imports, call require_unpurged().
//
// Thread safety: the functions keep no state. The errors and the thread rule of Snapshot apply.
#pragma once

#include <set>
#include <string_view>

#include "base/oci/manifest.h"
#include "catalog/query/snapshot.h"

namespace hansa::catalog {

// The action of a purge's entry. The entry's scope is the repository, and its object is the digest, or "all".
inline constexpr std::string_view purge_action = "purge";

// Returns the digests of manifests and blobs that the entries name.
Result<std::set<oci::Digest>> logged_purges(Snapshot& view, const oci::RepositoryName& name);
// Like logged_purges(), without the content that the repository uses again because a client has pushed it.
Result<std::set<oci::Digest>> purged_digests(Snapshot& view, const oci::RepositoryName& name);

// Fails with ErrorCode::denied if purged_digests() has `digest`, or a blob or a child of `manifest`, which may be null.
Result<void> require_unpurged(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                              const oci::Manifest* manifest);
bool is_purge_refusal(const Error& error);

}  // namespace hansa::catalog
