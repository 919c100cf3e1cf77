// Says whether a repository is hosted or a cache (ADR 114). Features ask these functions, and not the origin of single
// records. In doubt a repository is hosted, because that loses nothing: so it is with an unreadable KindRecord, and
// with manifests that have none.
//
// The errors and the thread rule of Snapshot apply.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "catalog/query/snapshot.h"
#include "catalog/records/kind_record.h"

namespace hansa::catalog {

// Returns false for a hosted repository, and for a name that has no kind yet.
Result<bool> is_cache(Snapshot& view, const oci::RepositoryName& name);

// What the metadata says about a name. mirror::resolve_name() combines it with the configured rules.
struct NameState {
  std::optional<RepositoryKind> kind = std::nullopt;  // nullopt for a *free* name.
  std::string upstream = {};                          // KindRecord::upstream.
  bool in_namespace = false;                          // The first component of the name is a namespace.
  // The repository is a cache whose removal has begun, or that a namespace has ended. A *dropped* cache is neither
  // served nor filled, and any node may finish its removal with drop_cache().
  bool is_dropped = false;
};
Result<NameState> name_state(Snapshot& view, const oci::RepositoryName& name);

// Returns the record, or a default one at revision 0 if there is none.
Result<Stored<KindRecord>> kind_record(Snapshot& view, const oci::RepositoryName& name);

// Returns the key of the namespace to which the repository would belong.
std::string namespace_key_of(const oci::RepositoryName& name);

struct NamedKind {
  oci::RepositoryName name;
  RepositoryKind kind = RepositoryKind::hosted;
};
// Lists the stored kinds of the names that start with `prefix` and follow `after`.
Result<std::vector<NamedKind>> list_kinds(Snapshot& view, const std::string& prefix, const std::string& after,
                                          std::size_t limit);

}  // namespace hansa::catalog
