// Changes the kind of the repositories that match a pattern, for `hansa sync set-kind` (ADR 114). It never deletes
// hosted content.
//
// Each repository changes in commits of its own, so a refusal leaves the others unaffected. Repeating an interrupted
// request completes it. Thread safety: as for the catalog.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>

#include "base/oci/glob.h"
#include "catalog/catalog.h"
#include "extensions/mirror/kinds/answers.h"
#include "extensions/mirror/name_resolution.h"

namespace hansa::mirror::kinds {

// Bounds the removal of incomplete manifests and scoped tags from one cache, because pulls can keep adding them.
inline constexpr std::size_t max_conversion_commits = 10'000;

struct KindRequest {
  oci::Glob pattern;                   // If it is a repository name, that name need not have a kind yet.
  std::optional<RepositoryKind> kind;  // nullopt frees the names.
  bool drop = false;                   // Discards the content of caches, and leaves hosted repositories alone.
  bool confirmed = false;              // Otherwise nothing changes.

  // Returns true if the request is also possible at a standby, and while the registry is read-only.
  bool changes_only_caches() const { return drop && !kind; }
};

// Calls `report` for each repository that has changed, would change or was refused. Fails like the catalog.
// REQUIRES: `drop` is not combined with RepositoryKind::cache.
io::Task<Result<answers::KindChangeTotals>> set_kinds(catalog::Catalog& catalog, const Upstreams& upstreams,
                                                      const KindRequest& request,
                                                      std::function<void(const answers::KindChange&)> report);

}  // namespace hansa::mirror::kinds
