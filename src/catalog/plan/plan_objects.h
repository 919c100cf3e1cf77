// Planners for the records of objects in a bucket. The rules in plan.h apply, and docs/design/bucket-gc.md explains why
// the plans are safe. All plans are repeatable.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/plan/plan.h"
#include "catalog/query/objects.h"

namespace hansa::catalog {

// Identifies the object that a node has read. A plan is empty if the record no longer names `key`.
struct ObjectId {
  std::string store;
  oci::Digest digest;
  std::string key;
};

// Records that the object is missing or wrong.
Result<Plan> plan_mark_damaged(const Planning& planning, const ObjectId& id);
// Replaces a damaged object by `uploaded`. The plan is empty if the record has another key or is no longer damaged.
Result<Plan> plan_replace_damaged(const Planning& planning, const ObjectId& id, const BucketObject& uploaded);
// Records that the whole object matched its digest. Clears the damage flag, and stores `checksums` unless it is empty
// or longer than max_object_checksum_bytes. The plan is empty if this changes nothing.
Result<Plan> plan_mark_verified(const Planning& planning, const ObjectId& id, std::string_view checksums);

// ---- the sweeper ------------------------------------------------------------------------------------------------

// Moves those of the first max_sweep_records objects to the trash whose digest no repository references. The plan is
// empty while a backup runs.
Result<Plan> plan_trash_objects(const Planning& planning, const std::vector<ObjectId>& objects,
                                const std::optional<TaskLeadership>& task);
// Records that the objects of the first max_sweep_records entries were deleted. Removes a record instead if no commit
// can name its key again.
Result<Plan> plan_trash_deleted(const Planning& planning, const std::vector<TrashEntry>& entries,
                                const std::optional<TaskLeadership>& task);
// Raises the horizon (see HorizonRecord) to `tick`. The plan is empty if the horizon is already at or above it.
Result<Plan> plan_raise_horizon(const Planning& planning, TickNumber tick, const std::optional<TaskLeadership>& task);

}  // namespace hansa::catalog
