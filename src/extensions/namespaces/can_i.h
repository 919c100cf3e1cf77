// Explains whether a caller may pull, push, overwrite or delete, without doing it.
#pragma once

#include "extensions/namespaces/caller.h"
#include "extensions/namespaces/requests.h"
#include "host/api/admin/serve.h"

namespace hansa::namespaces {

// With a tag, the answer considers whether that tag exists and is immutable. An administrator may ask about any user or
// robot, and an owner about the members and robots of the repository's namespace. An action that the caller's rights
// allow is still refused if the registry's mode does not admit it, or if it pushes into a cache.
api::Reply<answers::AccessDecision> can_i(const Request& request, const requests::AccessQuestion& sent);

}  // namespace hansa::namespaces
