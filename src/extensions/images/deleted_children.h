// DeletedChildren refuses a new index that lists a manifest which a client has deleted within the grace period, which
// was collected and still has a tombstone, or which a running push may have lost. The children of an index need not
// exist (ADR 15), so the push would otherwise succeed without that platform. The error is missing_reference, as for a
// deleted layer.
//
// Thread safety: it keeps no state.
#pragma once

#include "registry/hooks.h"

namespace hansa::images {

class DeletedChildren final : public registry::WriteHook {
 public:
  io::Task<Result<registry::Amendment>> before_push(registry::ManifestWrite write) override;
  io::Task<Result<registry::Amendment>> before_deletion(registry::ManifestDeletion deletion) override;
};

}  // namespace hansa::images
