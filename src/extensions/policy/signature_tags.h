// SignatureTags keeps a push from displacing the signatures under cosign's tag where a rule requires one. cosign
// appends a layer for each one. Any other change withdraws signatures, and so needs the permission to delete.
//
// Thread safety: as for registry::WriteHook. The referenced objects must outlive it.
#pragma once

#include "extensions/policy/current_settings.h"
#include "registry/hooks.h"
#include "registry/manifest_loader.h"

namespace hansa::policy {

class SignatureTags final : public registry::WriteHook {
 public:
  SignatureTags(const CurrentSettings& settings, catalog::Catalog& catalog, registry::BlobPlane& plane)
      : settings_(settings), catalog_(catalog), loader_(plane, /*cache_bytes=*/0) {}

  // The amendment fails with a registry::policy_refusal().
  io::Task<Result<registry::Amendment>> before_push(registry::ManifestWrite write) override;
  io::Task<Result<registry::Amendment>> before_deletion(registry::ManifestDeletion /*deletion*/) override {
    co_return registry::Amendment();
  }

 private:
  const CurrentSettings& settings_;
  catalog::Catalog& catalog_;
  registry::ManifestLoader loader_;
};

}  // namespace hansa::policy
