// The grammar of GraphQL (section 2 of the specification), which turns text into an untyped tree. Private to this
// module. Only grammar.cc includes PEGTL, which is slow to compile.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "extensions/search/graphql/error.h"

namespace hansa::graphql {

struct SyntaxNode {
  enum class Kind : std::uint8_t {
    document,
    name,
    keyword,  // The word that starts an operation or a type definition.
    // Values.
    variable,
    integer,
    floating,
    string,
    block_string,
    word,  // true, false, null or an enumeration value.
    list,
    object,
    member,  // An argument or a member of an object: a name and a value.
    // Types.
    type,
    non_null,
    default_value,
    // Executable documents.
    operation,
    variable_definition,
    directive,
    field,
    fragment,  // A fragment spread or an inline fragment.
    fragment_definition,
    type_condition,
    // Schemas.
    description,
    type_definition,
    field_definition,  // Also an argument, an input field or an enumeration value.
    directive_definition,
    directive_location,
  };

  Kind kind = Kind::document;
  std::string_view text = {};  // From the first token to the last.
  Offset offset = 0;
  std::vector<SyntaxNode> children = {};

  // Returns the first child of a kind, or null.
  const SyntaxNode* child(Kind wanted) const;
};

// Both functions return a tree that refers to `text`, or add an error and return nullopt.
std::optional<SyntaxNode> parse_executable_syntax(std::string_view text, ErrorList& errors);
std::optional<SyntaxNode> parse_schema_syntax(std::string_view text, ErrorList& errors);

}  // namespace hansa::graphql
