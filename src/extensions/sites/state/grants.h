// Tells the revocations in a change of access from its grants. The values are those of items (items.h). All functions
// are pure.
#pragma once

#include "extensions/sites/state/items.h"

namespace hansa::sites {

// Returns true if both values exist and describe the same user, robot or namespace, and not a later one of that name.
bool is_same_object(const Json& one, const Json& other);

// Returns `wanted` without the rights to read that `own` lacks. A standby stores the result at once, and `wanted` only
// after it has removed the images that were deleted first. A namespace that comes or goes is private and has no members
// meanwhile, because other rules would apply to its repositories without it.
Json without_new_grants(Shared kind, const Json& own, Json wanted);

// Returns true if the change from `before` to `after` may end a right or a credential.
bool revokes(Shared kind, const Json& before, const Json& after);

}  // namespace hansa::sites
