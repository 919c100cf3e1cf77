// Deletes a namespace. Its names then fall to accessControl, so nothing that was pushed under its roles may remain.
//
// A deletion first only closes the namespace for the minimum time of the history, and an administrator can undo that.
// Its removal is final, and begins by removing the open marker (catalog/plan/plan_namespace.h), so the namespace is
// still empty when the last commit deletes it. After a failure, a namespace that was open is opened again.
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
  bool purge = false;  // close_namespace() removes it at once.
};

// Marks the namespace as deleted, and returns the time of that. If it has no minimum time, removes it at once and
// returns 0. Fails like remove_namespace().
io::Task<Result<std::int64_t>> close_namespace(catalog::Catalog& catalog, history::Service* history, Removal removal);

// Also removes the robots, the descriptions, the history, and the blobs that no manifest references. `history` may be
// null. Fails with wrong_state while a repository has a manifest, and like require_namespace() and Catalog::submit().
io::Task<Result<void>> remove_namespace(catalog::Catalog& catalog, history::Service* history, Removal removal);

}  // namespace hansa::namespaces
