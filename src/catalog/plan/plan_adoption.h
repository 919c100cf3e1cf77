// Queries and planners for the adoption of zot's bucket. The rules in plan.h apply. Every plan belongs to the leader of
// the adoption, and fails with ErrorCode::unavailable once the snapshot shows that `task` has ended.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "catalog/plan/plan_objects.h"
#include "catalog/records/adoption_records.h"

namespace hansa::catalog {

inline constexpr std::size_t max_adopted_per_commit = 20;  // Each blob takes up to five compares.

// Returns nullopt if the adoption of the store has not begun.
Result<std::optional<AdoptionState>> adoption_state(Snapshot& view, std::string_view store);
// Returns the name of a store whose adoption is running, if there is one.
Result<std::optional<std::string>> unfinished_adoption(Snapshot& view);
Result<std::optional<AdoptedRecord>> adopted_repository(Snapshot& view, std::string_view store,
                                                        const oci::RepositoryName& name);

// Fails with ErrorCode::precondition if the store is released and `state` is not.
Result<Plan> plan_adoption_state(const Planning& planning, std::string_view store, AdoptionState state,
                                 const TaskLeadership& task);

struct AdoptedBlob {
  oci::Digest digest;
  BucketObject object;
};
// Links at most max_adopted_per_commit distinct blobs. Skips those that are linked and have an undamaged object.
Result<Plan> plan_adopt_blobs(const Planning& planning, std::string_view store, const oci::RepositoryName& name,
                              std::span<const AdoptedBlob> blobs, const TaskLeadership& task);
// Like plan_put_manifest().
Result<Plan> plan_adopt_manifest(const Planning& planning, const ManifestPut& put, const TaskLeadership& task);
Result<Plan> plan_repository_adopted(const Planning& planning, std::string_view store, const oci::RepositoryName& name,
                                     AdoptedRecord record, const TaskLeadership& task);
// Records that zot has moved an adopted object to `object`. The plan is empty if the record no longer names `id.key`.
Result<Plan> plan_object_moved(const Planning& planning, const ObjectId& id, const BucketObject& object,
                               const TaskLeadership& task);

}  // namespace hansa::catalog
