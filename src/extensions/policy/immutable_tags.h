// ImmutableTags refuses to move or delete an immutable tag, and to delete its manifest. It decides on the planner's
// snapshot, and the commit already compares the tag or the push guard, so the decision holds on every node.
//
// Thread safety: as for registry::WriteHook. The settings must outlive it.
#pragma once

#include "extensions/policy/current_settings.h"
#include "registry/hooks.h"

namespace hansa::policy {

class ImmutableTags final : public registry::WriteHook {
 public:
  explicit ImmutableTags(const CurrentSettings& settings) : settings_(settings) {}
  io::Task<Result<registry::Amendment>> before_push(registry::ManifestWrite write) override;
  io::Task<Result<registry::Amendment>> before_deletion(registry::ManifestDeletion deletion) override;

 private:
  const CurrentSettings& settings_;
};

}  // namespace hansa::policy
