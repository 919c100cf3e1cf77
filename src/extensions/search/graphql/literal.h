// Reads values and type references from the syntax tree. Private to this module.
#pragma once

#include <string>

#include "extensions/search/graphql/grammar.h"
#include "extensions/search/graphql/schema.h"
#include "extensions/search/graphql/value.h"

namespace hansa::graphql {

Value read_value(const SyntaxNode& node);

// Returns an object of the node's children of kind `member`, such as the arguments of a field.
Value read_members(const SyntaxNode& node);

TypeReference read_type(const SyntaxNode& node);

// Returns the text of the node's first child of kind `name`, or an empty string.
std::string read_name(const SyntaxNode& node);

}  // namespace hansa::graphql
