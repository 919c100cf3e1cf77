// Deletes a namespace. Its names then fall to accessControl, so nothing that was pushed under its roles may remain.
//
// The first commit removes the open marker, which every push of a manifest compares. The namespace is therefore still
// empty when the last commit deletes it. After a failure the marker is written again, and the deletion can be repeated.
#pragma once

#include <string>

#include "catalog/catalog.h"
#include "extensions/history/owners.h"
#include "extensions/namespaces/plans.h"
#include "registry/hooks.h"

namespace hansa::namespaces {

struct Removal {
  std::string name;
  std::string version;  // If set, the namespace must still have this version.
  catalog::Author author;
};

// Also removes the robots, the descriptions, the history, and the blobs that no manifest references. `history` may be
// null. Fails with exists while a repository has a manifest, and like require_namespace() and Catalog::submit().
io::Task<Result<void>> remove_namespace(catalog::Catalog& catalog, history::Service* history, Removal removal);

// Refuses a manifest that was authorized by a namespace which has since been closed. Thread-safe.
class PushFence final : public registry::WriteHook {
 public:
  io::Task<Result<registry::Amendment>> before_push(registry::ManifestWrite write) override;
  io::Task<Result<registry::Amendment>> before_deletion(registry::ManifestDeletion deletion) override;
};

}  // namespace hansa::namespaces
