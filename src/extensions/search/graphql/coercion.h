// Input coercion (sections 3.5, 3.9 to 3.12 and 6.4.1 of the specification). Validation and execution use the same
// rules, and differ only in what a variable stands for. Private to this module.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "extensions/search/graphql/error.h"
#include "extensions/search/graphql/schema.h"
#include "extensions/search/graphql/value.h"

namespace hansa::graphql {

// A place in a document where a variable stands for a value.
struct VariableUse {
  std::string_view name;
  Type type;                 // The type that the place expects.
  bool has_default = false;  // Whether the argument or input field has a default value.
  Offset offset = 0;
};

// Converts values to their types. It adds an error for each value that does not fit, and returns null in its place.
class Coercer {
 public:
  // Used in validation: reports each variable to `on_use` and accepts it.
  Coercer(ErrorList& errors, std::function<void(const VariableUse&)> on_use)
      : errors_(errors), on_use_(std::move(on_use)) {}
  // Used in execution: substitutes the members of `variables`, which have been coerced and must outlive this object.
  Coercer(ErrorList& errors, const Value& variables) : errors_(errors), variables_(&variables) {}

  Value literal(const Value& value, Type type);
  // Coerces the JSON value of the variable `name`, which is defined at `offset`.
  Value variable(const Value& value, Type type, std::string_view name, Offset offset);
  // Coerces the arguments of a field or directive, and adds the defaults of absent ones.
  Value arguments(const Value& given, std::span<const FieldDefinition> definitions, std::string_view owner);

 private:
  struct JsonOrigin {
    std::string_view variable;
    Offset offset = 0;
  };

  Value coerce(const Value& value, Type type, bool has_default);
  Value substitute(const Value& variable, Type type, bool has_default);
  Value members(const Value& given, std::span<const FieldDefinition> definitions, std::string_view owner,
                std::string_view noun);
  bool is_absent(const Value* value) const;
  bool reserve(std::size_t bytes);
  Value reject(const Value& value, const std::string& message);

  ErrorList& errors_;
  std::function<void(const VariableUse&)> on_use_;
  const Value* variables_ = nullptr;
  std::optional<JsonOrigin> json_;  // Set while variable() runs.
  std::size_t bytes_ = 0;           // The memory of all results.
};

}  // namespace hansa::graphql
