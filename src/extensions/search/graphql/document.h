// An executable document as it was written: operations and fragments. Private to this module.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "extensions/search/graphql/error.h"
#include "extensions/search/graphql/schema.h"
#include "extensions/search/graphql/value.h"

namespace hansa::graphql {

struct Directive {
  std::string name;
  Value arguments;
  Offset offset = 0;
};

struct Selection {
  enum class Kind : std::uint8_t { field, fragment_spread, inline_fragment, fragment_definition };

  Kind kind = Kind::field;
  std::string name;            // The name of the field or fragment. Empty for an inline fragment.
  std::string key;             // The alias of a field, or else its name.
  std::string type_condition;  // May be empty for an inline fragment.
  Value arguments;
  std::vector<Directive> directives;
  std::vector<Selection> selections;
  Offset offset = 0;
};

struct VariableDefinition {
  std::string name;
  TypeReference type;  // `type.named` is null if the schema lacks the type.
  std::optional<Value> default_value;
  std::vector<Directive> directives;
  Offset offset = 0;
};

struct OperationDefinition {
  std::string keyword = "query";
  std::string name;
  std::vector<VariableDefinition> variables;
  std::vector<Directive> directives;
  std::vector<Selection> selections;
  Offset offset = 0;
};

struct Document {
  std::vector<OperationDefinition> operations;
  std::map<std::string, Selection, std::less<>> fragments;
};

// Returns nullopt after a syntax error. It also reports fragments that have the same name (section 5.5.1.1).
std::optional<Document> parse_document(std::string_view text, const Schema& schema, ErrorList& errors);

}  // namespace hansa::graphql
