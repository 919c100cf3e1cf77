// Planners for mirrored content (docs/design/mirror.md). They follow the rules in plan.h.
#pragma once

#include <optional>

#include "catalog/plan/plan.h"

namespace hansa::catalog {

// Deletes a mirrored manifest and its tags, like plan_delete_manifest(). Garbage collection later removes the blobs that
// nothing else references. Evict an index before its children. The plan is empty if the manifest is absent. Fails with
// ErrorCode::referenced if a client pushed the manifest or one of its tags, or if an index lists it.
Result<Plan> plan_evict(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                        const std::optional<TaskLeadership>& task = std::nullopt);

}  // namespace hansa::catalog
