// What a node says about its account of space (registry/space_account.h). The functions read a few rows of the view,
// may be called on any thread, and return empty text if the view cannot be read.
#pragma once

#include <string>
#include <vector>

#include "host/node/node.h"

namespace hansa::node {

// Returns the end of a 507. It names a namespace only if `who` may read it.
std::string advice_for_full_disk(Node& node, const auth::Access& who);
// Returns a line for each part that a collection has left although no tag needs it.
std::vector<std::string> left_by_collection(Node& node);

}  // namespace hansa::node
