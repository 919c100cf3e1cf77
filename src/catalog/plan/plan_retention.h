// Planners for retention and for restoring what retention or garbage collection removed. The rules in plan.h apply.
//
// When retention removes a tag, it saves the record at expired/<name>:<tag> until SweepRules::expired_age(). Until then
// the tag can be restored. A collected manifest can be restored while its tombstone exists, because the tombstone keeps
// its blobs on disk. Anything that a client deleted is never restored (P8).
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "catalog/plan/plan.h"

namespace hansa::catalog {

struct ExpiringTag {
  oci::Tag tag;
  Revision mod = 0;  // Revision on which the decision was based. A tag that was pushed again since is kept.
  std::optional<oci::Digest> subject = std::nullopt;  // If set, the tag is removed only while this manifest is absent.
};
// Removes as many of `tags` as fit in max_sweep_records writes. The plan is empty if all of them have changed or are
// gone.
Result<Plan> plan_expire(const Planning& planning, const oci::RepositoryName& name,
                         const std::vector<ExpiringTag>& tags,
                         const std::optional<TaskLeadership>& task = std::nullopt);

// Restores a manifest that garbage collection removed. The plan is empty if the manifest exists. Fails with
// ErrorCode::not_found if there is no tombstone from a sweep, and with ErrorCode::missing_reference if one of its
// blobs is absent.
Result<Plan> plan_restore_manifest(const Planning& planning, const oci::RepositoryName& name,
                                   const oci::Digest& digest);

// Restores a tag that retention removed, with its original age. The plan is empty if the tag exists or has no expired
// record. Fails with ErrorCode::missing_reference while its manifest is absent.
Result<Plan> plan_restore_tag(const Planning& planning, const oci::RepositoryName& name, const oci::Tag& tag);

// Marks the guessed push times of the first max_sweep_records tags as confirmed. Each tag keeps its age and its place
// in the order of arrival. A tag that has changed since `mod` is skipped.
Result<Plan> plan_confirm_push_times(const Planning& planning, const oci::RepositoryName& name,
                                     std::span<const ExpiringTag> tags);

}  // namespace hansa::catalog
