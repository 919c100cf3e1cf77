#include <fmt/core.h>

#include <algorithm>

#include "base/bytes.h"
#include "registry/cel/budget.h"
#include "registry/cel/expression.h"
#include "registry/cel/stages.h"
#include "registry/cel/text.h"

namespace hansa::cel {
namespace {

Error wrong_result(const Value& value, std::string_view expected) {
  return make_error(ErrorCode::invalid, "the expression must yield " + std::string(expected) + ", but yielded " +
                                            std::string(to_string(value.kind())));
}

}  // namespace

Error error_at(std::string_view source, std::size_t offset, std::string_view problem) {
  const std::string_view before = source.substr(0, offset);
  const auto line = std::ranges::count(before, '\n') + 1;
  const std::size_t column = count_code_points(before.substr(before.rfind('\n') + 1)) + 1;
  return make_error(ErrorCode::invalid, Subject::config, fmt::format("line {}, column {}: {}", line, column, problem));
}

Result<Expression> Expression::compile(std::string_view source, const Declarations& declarations) {
  if (source.size() > max_source_size) {
    return error_at(source, max_source_size, fmt::format("an expression may have at most {} bytes", max_source_size));
  }
  if (!is_utf8(source)) return error_at(source, 0, "the expression is not valid UTF-8");
  HANSA_TRY(Node root, parse(source));
  HANSA_RETURN_IF_ERROR(check(root, source, declarations));
  return Expression(std::string(source), std::make_shared<const Node>(std::move(root)));
}

bool Expression::may_read(std::string_view path) const {
  return reads_path(*root_, std::string(path) + ".");
}

Result<Value> Expression::evaluate(const Bindings& bindings) const {
  return evaluate_tree(*root_, bindings);
}

Result<bool> Expression::evaluate_bool(const Bindings& bindings) const {
  HANSA_TRY(const Value value, evaluate(bindings));
  if (!value.is(Kind::boolean)) return wrong_result(value, "bool");
  return value.as<bool>();
}

Result<std::string> Expression::evaluate_string(const Bindings& bindings) const {
  HANSA_TRY(const Value value, evaluate(bindings));
  if (!value.is(Kind::string)) return wrong_result(value, "string");
  return value.text();
}

Result<std::vector<std::string>> Expression::evaluate_strings(const Bindings& bindings) const {
  HANSA_TRY(const Value value, evaluate(bindings));
  if (!value.is(Kind::list)) return wrong_result(value, "a list of strings");
  Budget budget;  // The elements may share one long string, which is copied here.
  std::vector<std::string> texts;
  for (const Value& element : value.elements()) {
    if (!element.is(Kind::string)) return wrong_result(element, "only strings in its list");
    HANSA_RETURN_IF_ERROR(budget.spend_on_text(element.text().size()));
    texts.push_back(element.text());
  }
  return texts;
}

}  // namespace hansa::cel
