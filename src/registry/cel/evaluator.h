// Evaluates a checked syntax tree (langdef.md, "Evaluation").
#pragma once

#include "registry/cel/expression.h"
#include "registry/cel/node.h"

namespace hansa::cel {

// Fails as Expression::evaluate() describes.
Result<Value> evaluate_tree(const Node& root, const Bindings& bindings);

}  // namespace hansa::cel
