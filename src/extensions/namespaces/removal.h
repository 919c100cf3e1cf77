// Deletes a namespace. Its names then fall to accessControl, so nothing that was pushed under its roles may remain.
//
// The first commit removes the open marker (catalog/plan/plan_namespace.h), so the namespace is still empty when the
// last commit deletes it. After a failure the marker is written again, and the deletion can be repeated.
#pragma once

#include <string>

#include "catalog/catalog.h"
#include "extensions/history/owners.h"
#include "extensions/namespaces/plans.h"

namespace hansa::namespaces {

struct Removal {
  std::string name;
  std::string version;  // If set, the namespace must still have this version.
  catalog::Author author;
};

// Also removes the robots, the descriptions, the history, and the blobs that no manifest references. `history` may be
// null. Fails with exists while a repository has a manifest, and like require_namespace() and Catalog::submit().
io::Task<Result<void>> remove_namespace(catalog::Catalog& catalog, history::Service* history, Removal removal);

}  // namespace hansa::namespaces
