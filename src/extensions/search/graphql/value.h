// Input values: literals in a document, variables from JSON, and the arguments that a resolver receives.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace hansa::graphql {

// A position in a document, in bytes from its start.
using Offset = std::uint32_t;

struct Value {
  enum class Kind : std::uint8_t { null, boolean, integer, floating, string, enumeration, list, object, variable };

  Kind kind = Kind::null;
  std::string text = {};          // The content of a string, the name of a variable, or the spelling of another scalar.
  std::vector<Value> items = {};  // The elements of a list or the members of an object.
  std::string name = {};          // The name that this value has as a member of an object.
  Offset offset = 0;

  bool is_null() const { return kind == Kind::null; }
  // Returns a member of an object, or a null pointer if it is absent.
  const Value* find(std::string_view member) const;
  // Returns a member of an object, or the null value if it is absent.
  const Value& operator[](std::string_view member) const;
  std::optional<bool> boolean() const;
  // Returns nullopt unless this is an integer of at most 32 bits, which is the range of GraphQL's Int.
  std::optional<std::int32_t> integer() const;
};

// Returns roughly how many bytes a value occupies.
std::size_t memory_of(const Value& value);

// Compares two values. The order of an object's members does not matter.
bool same_value(const Value& left, const Value& right);

}  // namespace hansa::graphql
