// A GraphQL schema, read from the schema language (section 3 of the specification).
//
// A schema consists of object types, input types, enumerations and scalars. The built-in scalars are Int, String and
// Boolean, and the directives are @skip and @include. The type named Query is the only root. There are no interfaces or
// unions, so the type of every value is known before a query runs.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "extensions/search/graphql/value.h"

namespace hansa::graphql {

struct TypeDefinition;

// A named type within lists and non-null wrappers. It refers to a TypeReference.
struct Type {
  const TypeDefinition* named = nullptr;
  std::string_view wrappers = {};  // From the outside in, so `[T]!` has "![".

  bool is_non_null() const { return wrappers.starts_with('!'); }
  bool is_list() const { return wrappers.starts_with('['); }
  Type unwrapped() const { return {named, wrappers.substr(1)}; }
  Type nullable() const { return is_non_null() ? unwrapped() : *this; }
  std::string text() const;  // In the schema language.
};

struct TypeReference {
  std::string name;
  std::string wrappers;                   // See Type.
  const TypeDefinition* named = nullptr;  // Set once the name has been looked up.

  Type get() const { return {named, wrappers}; }
};

// A field of an object or input type, an argument, or a value of an enumeration, which has no type.
struct FieldDefinition {
  std::string name;
  std::string description;
  TypeReference type;
  std::vector<FieldDefinition> arguments;
  std::optional<Value> default_value;
  std::string default_text;  // The default value as written.
};

// Returns the definition with the given name, or null.
const FieldDefinition* find_definition(std::span<const FieldDefinition> definitions, std::string_view name);

struct TypeDefinition {
  enum class Kind : std::uint8_t { scalar, object, enumeration, input };

  Kind kind = Kind::scalar;
  std::string name;
  std::string description;
  std::vector<FieldDefinition> fields;
};

struct DirectiveDefinition {
  std::string name;
  std::string description;
  std::vector<FieldDefinition> arguments;
  std::vector<std::string> locations;  // Such as "FIELD".
};

// Thread safety: immutable.
class Schema {
 public:
  // Fails with ErrorCode::invalid for a syntax error, an unknown type or a missing Query type. The text is trusted.
  static Result<std::unique_ptr<const Schema>> parse(std::string_view text);
  Schema(const Schema&) = delete;
  Schema& operator=(const Schema&) = delete;

  const TypeDefinition& query() const { return *query_; }
  const std::vector<TypeDefinition>& types() const { return types_; }
  const std::vector<DirectiveDefinition>& directives() const { return directives_; }

  // These return null for an unknown name. field() also knows __typename, __schema and __type.
  const TypeDefinition* type(std::string_view name) const;
  const DirectiveDefinition* directive(std::string_view name) const;
  const FieldDefinition* field(const TypeDefinition& parent, std::string_view name) const;

 private:
  Schema() = default;
  Result<void> add_definitions(std::string_view text);
  Result<void> resolve_types(std::vector<FieldDefinition>& definitions) const;

  std::vector<TypeDefinition> types_;
  std::vector<DirectiveDefinition> directives_;
  std::vector<FieldDefinition> meta_fields_;
  const TypeDefinition* query_ = nullptr;
};

}  // namespace hansa::graphql
