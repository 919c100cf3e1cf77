// Connects the search to a node, which then keeps the index in <root>/search.db.
#pragma once

#include "extensions/search/service.h"
#include "host/node/node.h"

namespace hansa::search {

// See Options for the last two arguments.
void add_to(node::Options& options, bool scans = false, std::function<void()> on_query_thread = nullptr);
// Returns the search of a node whose options went through add_to(). It is valid until the node stops.
Service& of(node::Node& node);

}  // namespace hansa::search
