// Splits a change of an access record into revocations and grants. The arguments are item values (items.h). All
// functions are pure.
#pragma once

#include "extensions/sites/state/items.h"

namespace hansa::sites {

// Returns true if both values exist and describe the same user, robot or namespace, and not a later one of that name.
bool is_same_object(const Json& one, const Json& other);

// Returns `wanted` without the rights to read that `own` lacks. A standby stores the result at once, but stores
// `wanted` only after applying earlier deletions, so that new readers cannot pull deleted images. In between, a
// namespace that is being created, replaced or removed is private and has no members, because other access rules would
// apply to its repositories if the record were absent.
Json without_new_grants(Shared kind, const Json& own, Json wanted);

// Returns the value as it was before a restore or a recovery suspended its grants.
Json without_suspensions(Shared kind, Json value);

// Returns true if the change from `before` to `after` may end a right or a credential.
bool revokes(Shared kind, const Json& before, const Json& after);

}  // namespace hansa::sites
