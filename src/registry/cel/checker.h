// Resolves the literals, names, macros and functions of a syntax tree. It infers no types beyond those of constants.
#pragma once

#include <string_view>

#include "registry/cel/expression.h"
#include "registry/cel/node.h"

namespace hansa::cel {

// Prepares the result of parse() for evaluation, or fails with the position of the first problem in `source`.
Result<void> check(Node& root, std::string_view source, const Declarations& declarations);

// Returns true if a checked tree reads `path`, a part of it, or a value that contains it. `path` ends with a dot.
bool reads_path(const Node& node, std::string_view path);

}  // namespace hansa::cel
