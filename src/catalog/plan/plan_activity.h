// Lets any planner add an entry to the cluster's activity log in its own commit. The rules in plan.h apply. Changes of
// tags need no call, because the catalog records them itself.
#pragma once

#include <cstddef>
#include <string>

#include "catalog/plan/plan.h"
#include "catalog/records/activity_records.h"

namespace hansa::catalog {

inline constexpr std::size_t max_activity_text = 1024;  // In bytes, for each text of an entry. The rest is cut off.

// An administrative change. Administrators and the owners of `scope` see it. No field may hold a secret.
struct Activity {
  Author author;
  std::string action;       // A constant in snake case, such as "member_added".
  std::string scope = {};   // A namespace or a repository, or empty for the whole registry.
  std::string object = {};  // What was changed, such as the name of a member.
  std::string detail = {};  // For example "role=writer".
};

// Adds one compare and one write to `plan`, unless it has no commit. It may be called several times for one plan. The
// entry's key is new, so it causes no conflict.
void add_activity(const Planning& planning, const Activity& activity, Plan& plan);

// Like add_activity(), for a complete record. The entry's key contains the later of `record.time_ms` and `order_ms`, so
// a caller can sort the entry after one from a node whose clock is ahead.
void add_activity_record(const Planning& planning, ActivityRecord record, Plan& plan, std::int64_t order_ms = 0);

}  // namespace hansa::catalog
