// Says which digests were purged from a repository. The activity log is the only lasting record of that: a purged
// tombstone is collected, and an administrator can purge a digest that the repository never had. Imports consult the
// log, and a standby copies these entries from its primary (docs/design/sites.md).
//
// Thread safety: the functions keep no state. The errors and the thread rule of catalog::Snapshot apply.
#pragma once

#include <set>
#include <string_view>

#include "catalog/query/snapshot.h"

namespace hansa::history {

// The action of a purge's entry. The entry's scope is the repository, and its object is the digest, or "all".
inline constexpr std::string_view purge_action = "purge";

// Returns the digests of manifests and blobs that the entries name. It reads a row for every administrative entry of
// the registry, so call it in io::Pool::query.
Result<std::set<oci::Digest>> logged_purges(catalog::Snapshot& view, const oci::RepositoryName& name);

}  // namespace hansa::history
