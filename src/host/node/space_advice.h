// Builds advice on how to free space from the breakdown of the stored bytes (registry/space_account.h). The functions
// read a few rows of the view, may be called on any thread, and return empty text if the view cannot be read.
#pragma once

#include <string>
#include <vector>

#include "host/node/node.h"

namespace hansa::node {

// Returns the advice that ends the message of a 507 (Insufficient Storage) response: what takes the most space, and how
// to free it. It names a namespace only if `who` may read it.
std::string advice_for_full_disk(Node& node, const auth::Access& who);
// Returns a line with the size and the remedy for each kind of content that remains after garbage collection although
// no tag needs it, such as untagged images or what the history keeps.
std::vector<std::string> left_by_collection(Node& node);

}  // namespace hansa::node
