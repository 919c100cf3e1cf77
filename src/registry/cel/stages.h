// The stages through which an expression passes. Private to this module.
#pragma once

#include <string_view>

#include "registry/cel/expression.h"
#include "registry/cel/node.h"

namespace hansa::cel {

// Parses the grammar of CEL (langdef.md, "Syntax"), without message literals. Returns a tree of at most max_depth
// levels, or fails with the position of the first syntax error.
Result<Node> parse(std::string_view source);

// Resolves the literals, names, macros and functions of a syntax tree. It infers no types beyond those of constants.
// Prepares the result of parse() for evaluation, or fails with the position of the first problem in `source`.
Result<void> check(Node& root, std::string_view source, const Declarations& declarations);

// Returns true if a checked tree reads `path`, a part of it, or a value that contains it. `path` ends with a dot.
bool reads_path(const Node& node, std::string_view path);

// Evaluates a checked syntax tree (langdef.md, "Evaluation").
// Fails as Expression::evaluate() describes.
Result<Value> evaluate_tree(const Node& root, const Bindings& bindings);

}  // namespace hansa::cel
