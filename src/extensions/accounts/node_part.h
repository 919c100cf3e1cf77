// Connects the accounts to a node.
#pragma once

#include "extensions/accounts/accounts.h"
#include "host/node/node.h"

namespace hansa::accounts {

void add_to(node::Options& options);
// Returns the accounts of a node whose options went through add_to(). They are valid until the node stops.
Accounts& of(node::Node& node);

}  // namespace hansa::accounts
