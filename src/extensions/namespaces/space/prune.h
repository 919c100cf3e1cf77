// Deletes untagged images or blobs without a manifest, as a client's DELETE of each would. That frees a quota at once,
// whereas garbage collection must wait for the grace period (P7).
#pragma once

#include <cstddef>

#include "extensions/namespaces/caller.h"
#include "extensions/namespaces/requests.h"
#include "extensions/namespaces/space/answers.h"
#include "host/api/admin/serve.h"

namespace hansa::namespaces {

inline constexpr std::size_t max_pruned_per_request = 50;  // Each takes a commit. The answer says where to continue.

api::Reply<answers::PrunePage> prune_space(const Request& request, const requests::SpacePruning& sent);

}  // namespace hansa::namespaces
