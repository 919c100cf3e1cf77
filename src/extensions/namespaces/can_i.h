// Explains whether a caller may pull, push, overwrite or delete, without doing it.
#pragma once

#include "extensions/namespaces/caller.h"

namespace hansa::namespaces {

// Returns {"allowed", "rule", "explanation"} for the query parameters "action" and "repository". The latter may end in
// ":TAG", and the answer then considers whether that tag exists and is immutable. With "as", an administrator may ask
// about any user or robot, and an owner about the members and robots of the repository's namespace. An action that the
// caller's rights allow is still refused if the registry's mode does not admit it, or if it pushes into a cache.
Answer can_i(const Request& request);

}  // namespace hansa::namespaces
