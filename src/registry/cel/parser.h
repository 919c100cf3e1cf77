// The grammar of CEL (langdef.md, "Syntax"), without message literals.
#pragma once

#include <string_view>

#include "registry/cel/node.h"

namespace hansa::cel {

// Returns a tree of at most max_depth levels, or fails with the position of the first syntax error.
Result<Node> parse(std::string_view source);

}  // namespace hansa::cel
