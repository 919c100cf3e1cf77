// Functions of lists, maps and optionals, and cel-go's "sets" extension.
#include <optional>

#include "registry/cel/compare.h"
#include "registry/cel/function.h"
#include "registry/cel/text.h"

namespace hansa::cel {
namespace {

std::optional<std::size_t> length_of(const Value& value) {
  switch (value.kind()) {
    case Kind::string: return count_code_points(value.text());
    case Kind::bytes: return value.text().size();
    case Kind::list: return value.elements().size();
    case Kind::map: return value.entries().sorted().size();
    default: return std::nullopt;
  }
}

Result<Value> size_of(const Arguments& a) {
  const auto length = length_of(a[0]);
  if (!length) return failure(std::string(to_string(a[0].kind())) + " has no size");
  return Value::integer(static_cast<std::int64_t>(*length));
}

Result<bool> has_element(const List& list, const Value& wanted, Budget& budget) {
  for (const Value& element : list) {
    HANSA_TRY(const bool same, equal(element, wanted, budget));
    if (same) return true;
  }
  return false;
}

Result<Value> in_list(const Arguments& a) {
  HANSA_TRY(const bool found, has_element(a[1].elements(), a[0], a.budget));
  return Value::boolean(found);
}

// Returns the number of elements of `wanted` that `list` has.
Result<std::size_t> count_common(const Value& list, const Value& wanted, Budget& budget) {
  HANSA_RETURN_IF_ERROR(budget.spend(wanted.elements().size()));
  std::size_t count = 0;
  for (const Value& element : wanted.elements()) {
    HANSA_TRY(const bool found, has_element(list.elements(), element, budget));
    if (found) ++count;
  }
  return count;
}

Result<Value> set_contains(const Arguments& a) {
  HANSA_TRY(const std::size_t common, count_common(a[0], a[1], a.budget));
  return Value::boolean(common == a[1].elements().size());
}

Result<Value> set_intersects(const Arguments& a) {
  HANSA_TRY(const std::size_t common, count_common(a[0], a[1], a.budget));
  return Value::boolean(common > 0);
}

Result<Value> set_equivalent(const Arguments& a) {
  HANSA_TRY(const std::size_t common, count_common(a[1], a[0], a.budget));
  return common == a[0].elements().size() ? set_contains(a) : Value::boolean(false);
}

bool is_zero_value(const Value& value) {
  if (const auto length = length_of(value)) return *length == 0;
  for (const Value& zero : {Value::boolean(false), Value::integer(0), Value::duration({})}) {
    if (const auto order = compare(value, zero)) return *order == 0;
  }
  return value.is(Kind::null);
}

Result<Value> optional_value(const Arguments& a) {
  if (a[0].content() == nullptr) return failure("the optional has no value");
  return *a[0].content();
}

Result<Value> first_or_last(const Arguments& a) {
  const List& list = a[0].elements();
  if (list.empty()) return Value::none();
  return Value::some(a.call.text == "first" ? list.front() : list.back());
}

Result<Value> unwrap_optionals(const Arguments& a) {
  HANSA_RETURN_IF_ERROR(a.budget.spend(a[0].elements().size()));
  List present;
  for (const Value& element : a[0].elements()) {
    if (!element.is(Kind::optional)) return failure("an element of the list is not an optional");
    if (element.content() != nullptr) present.push_back(*element.content());
  }
  return Value::list(std::move(present));
}

constexpr Function collection_table[] = {
    {"size", "*", size_of},
    {".size", "*", size_of},
    {"in", "*l", in_list},
    {"in", "*m",
     [](const Arguments& a) -> Result<Value> { return Value::boolean(a[1].entries().find(a[0]) != nullptr); }},
    {"sets.contains", "ll", set_contains},
    {"sets.intersects", "ll", set_intersects},
    {"sets.equivalent", "ll", set_equivalent},
    {"optional.of", "*", [](const Arguments& a) -> Result<Value> { return Value::some(a[0]); }},
    {"optional.ofNonZeroValue", "*",
     [](const Arguments& a) -> Result<Value> { return is_zero_value(a[0]) ? Value::none() : Value::some(a[0]); }},
    {"optional.none", "", [](const Arguments&) -> Result<Value> { return Value::none(); }},
    {"optional.unwrap", "l", unwrap_optionals},
    {".unwrapOpt", "l", unwrap_optionals},
    {".hasValue", "o", [](const Arguments& a) -> Result<Value> { return Value::boolean(a[0].content() != nullptr); }},
    {".value", "o", optional_value},
    {".first", "l", first_or_last},
    {".last", "l", first_or_last},
};

}  // namespace

std::span<const Function> collection_functions() {
  return collection_table;
}

}  // namespace hansa::cel
