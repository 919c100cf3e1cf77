// ImmutableTags refuses to move or delete an immutable tag, and to delete its manifest or any attachment of it.
// Attachments can still be added. It decides on the planner's
// snapshot, and the commit already compares the tag or the push guard, so the decision holds on every node.
//
// Thread safety: as for registry::WriteHook. The settings must outlive it.
#pragma once

#include <vector>

#include "extensions/policy/current_settings.h"
#include "registry/hooks.h"
#include "registry/manifest_loader.h"

namespace hansa::policy {

class ImmutableTags final : public registry::WriteHook {
 public:
  ImmutableTags(const CurrentSettings& settings, catalog::Catalog& catalog, registry::BlobPlane& plane)
      : settings_(settings), catalog_(catalog), loader_(plane, /*cache_bytes=*/0) {}
  io::Task<Result<registry::Amendment>> before_push(registry::ManifestWrite write) override;
  io::Task<Result<registry::Amendment>> before_deletion(registry::ManifestDeletion deletion) override;

 private:
  // Returns what the attachment tags of the push point to now, where the new manifest has all of that one's entries.
  io::Task<Result<std::vector<oci::Digest>>> find_extended(const registry::ManifestWrite& write);

  const CurrentSettings& settings_;
  catalog::Catalog& catalog_;
  registry::ManifestLoader loader_;
};

}  // namespace hansa::policy
