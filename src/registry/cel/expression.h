// Compiles and evaluates expressions in the subset of CEL that docs/reference/cel.md describes.
//
//   HANSA_TRY(auto expression, cel::Expression::compile("claims.iss + '/' + claims.sub", {"claims", "vars"}));
//   HANSA_TRY(auto claims, cel::from_json(payload));
//   HANSA_TRY(auto user, expression.evaluate_string({{"claims", claims}, {"vars", cel::Value::object({})}}));
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "registry/cel/value.h"

namespace hansa::cel {

constexpr std::size_t max_source_size = 8192;  // In bytes.
constexpr std::size_t max_depth = 64;          // The height of an expression's syntax tree.
// The work of one evaluation. A unit is one operation, one element or 16 bytes of text, so this also limits memory.
constexpr std::size_t max_cost = 100'000;

// The names that an expression may use, as paths. "claims" declares a variable with any content. "req.user.groups"
// declares the variable req and its field user, which then have only the fields that some path declares.
using Declarations = std::vector<std::string>;

// The values of the variables, by name.
using Bindings = std::vector<std::pair<std::string, Value>>;

struct Node;

// Immutable, thread-safe and cheap to copy. Evaluation never blocks.
class Expression {
 public:
  // Fails with invalid(config) on a syntax error, an undeclared name or field, an unsupported function, a malformed
  // constant (such as a timestamp or regular expression) or an exceeded limit. The message starts with the position:
  // "line 1, column 5: ...".
  static Result<Expression> compile(std::string_view source, const Declarations& declarations);

  const std::string& source() const { return source_; }
  // Returns false only if the result cannot depend on the value at `path`, such as "req.repository".
  bool may_read(std::string_view path) const;

  // Fails with ErrorCode::invalid if the result is a CEL error, such as a missing key, and with ErrorCode::too_large
  // if the evaluation exceeds max_cost. The message is meant for the log. It never quotes the value of a variable.
  Result<Value> evaluate(const Bindings& bindings) const;
  // These also fail with ErrorCode::invalid if the result has another type.
  Result<bool> evaluate_bool(const Bindings& bindings) const;
  Result<std::string> evaluate_string(const Bindings& bindings) const;
  Result<std::vector<std::string>> evaluate_strings(const Bindings& bindings) const;

 private:
  Expression(std::string source, std::shared_ptr<const Node> root)
      : source_(std::move(source)), root_(std::move(root)) {}

  std::string source_;
  std::shared_ptr<const Node> root_;
};

}  // namespace hansa::cel
