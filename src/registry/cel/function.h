// The functions and operators that evaluate all of their arguments. Each overload is one row of a table.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "registry/cel/budget.h"
#include "registry/cel/node.h"

namespace hansa::cel {

// The receiver of a method is argument 0.
struct Arguments {
  const List& values;
  const Node& call;
  Budget& budget;  // The evaluator has paid for reading the text arguments, and pays for a text result.

  const Value& operator[](std::size_t i) const { return values[i]; }
  std::size_t size() const { return values.size(); }
  const std::string& text(std::size_t i) const { return values[i].text(); }
  std::int64_t integer(std::size_t i) const { return values[i].as<std::int64_t>(); }
};

struct Function {
  std::string_view name;  // A leading dot marks a method.
  // One letter for each argument: b bool, i int, u uint, d double, t timestamp, D duration, s string, y bytes, l list,
  // m map, o optional, or * for any kind.
  std::string_view parameters;
  Result<Value> (*run)(const Arguments& arguments);
  // Validates constant arguments when the expression is compiled. May be null.
  Result<void> (*prepare)(Node& call) = nullptr;

  bool accepts(std::size_t i, Kind kind) const {
    constexpr std::string_view letters = "nbiudtDTsylmo";  // In the order of Kind.
    return parameters[i] == '*' || parameters[i] == letters[static_cast<std::size_t>(kind)];
  }
};

std::span<const Function> operator_functions();
std::span<const Function> conversion_functions();
std::span<const Function> collection_functions();
std::span<const Function> string_functions();
std::span<const Function> time_functions();

// Returns a CEL error value. The message must not quote an argument, which may be a secret.
inline Error failure(std::string message) {
  return make_error(ErrorCode::invalid, std::move(message));
}

// Fails if the time is outside the years 1 to 9999. `nanoseconds` may be negative or exceed a second.
Result<Value> checked_timestamp(std::int64_t seconds, std::int64_t nanoseconds);

// Converts like string(). Fails for a kind that has no such conversion.
Result<std::string> to_text(const Value& value);

}  // namespace hansa::cel
