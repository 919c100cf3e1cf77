// Planners that give a repository its kind, enforce the kind, and change it (ADR 114). They follow the rules in plan.h.
//
// A change of the kind counts as a delete for the conflict keys (H5). A push or an eviction that was planned for the
// previous kind therefore cannot commit afterwards.
#pragma once

#include <optional>
#include <string>

#include "catalog/plan/plan_parts.h"
#include "catalog/query/repository_kind.h"

namespace hansa::catalog {

// Returns the final refusal of a push, a tag or a mount into a cache. `upstream` may be empty.
Error push_into_cache(const oci::RepositoryName& name, const std::string& upstream);

// Lets `draft` add a manifest or a tag to the repository only if its kind is the claimed one, and gives that kind to a
// free name. Of a first push and a first pull that race for a name, exactly one succeeds. REQUIRES: the commit has the
// push guards.
//
// A client's claim fails with push_into_cache(), or with ErrorCode::unavailable while the cache is being dropped. The
// claim of a mirror's rule fails with ErrorCode::precondition.
Result<void> claim_kind(const Planning& planning, const oci::RepositoryName& name, const KindClaim& claim,
                        Draft& draft);

// Gives the repository another kind, and keeps its content. For a cache, `wanted` names the upstream. The plan is empty
// if the repository has that kind. Fails with ErrorCode::precondition for a dropped cache.
Result<Plan> plan_change_kind(const Planning& planning, const oci::RepositoryName& name, const KindClaim& wanted);

// Makes a hosted name free again. The plan is empty if it is free. Fails with ErrorCode::referenced if the repository
// has manifests, or deleted ones that could still be restored.
Result<Plan> plan_free_name(const Planning& planning, const oci::RepositoryName& name);

enum class AfterDrop : std::uint8_t { free, hosted };
// Plans the next step of removing a cache with all its content; submit it until the plan is empty. The first step hides
// the content, and the last one makes the name free or hosted. A hosted repository is left alone.
Result<Plan> plan_drop_cache(const Planning& planning, const oci::RepositoryName& name, AfterDrop after);

// Returns the value for Plan::only_caches.
Result<bool> changes_only_caches(Snapshot& view, const meta::Commit& commit);

}  // namespace hansa::catalog
