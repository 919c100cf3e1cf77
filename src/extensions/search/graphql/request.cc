#include "extensions/search/graphql/request.h"

#include <fmt/core.h>

#include <simdjson.h>

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "extensions/search/graphql/limits.h"

namespace hansa::graphql {
namespace {

// JSON does not distinguish 1.0 from 1.
Value number_value(double number) {
  constexpr double largest_exact_integer = 9e15;
  if (std::abs(number) > largest_exact_integer || std::trunc(number) != number) {
    return {.kind = Value::Kind::floating, .text = std::to_string(number)};
  }
  return {.kind = Value::Kind::integer, .text = std::to_string(static_cast<std::int64_t>(number))};
}

// Stops early once `count`, the number of values so far, exceeds max_tokens.
Value from_json(simdjson::dom::element element, std::size_t& count) {
  using Json = simdjson::dom::element_type;
  Value value;
  ++count;
  switch (element.type()) {
    case Json::NULL_VALUE: return value;
    case Json::BOOL:
      return {.kind = Value::Kind::boolean, .text = element.get_bool().value_unsafe() ? "true" : "false"};
    case Json::STRING: return {.kind = Value::Kind::string, .text = std::string(element.get_string().value_unsafe())};
    case Json::ARRAY: {
      value.kind = Value::Kind::list;
      const simdjson::dom::array array = element.get_array().value_unsafe();
      for (auto item = array.begin(); item != array.end() && count <= max_tokens; ++item) {
        value.items.push_back(from_json(*item, count));
      }
      return value;
    }
    case Json::OBJECT: {
      value.kind = Value::Kind::object;
      const simdjson::dom::object object = element.get_object().value_unsafe();
      for (auto member = object.begin(); member != object.end() && count <= max_tokens; ++member) {
        value.items.push_back(from_json(member.value(), count));
        value.items.back().name = member.key();
      }
      return value;
    }
    default: return number_value(element.get_double().value_unsafe());
  }
}

Error bad_json(std::string_view what, const std::string& problem) {
  return make_error(ErrorCode::invalid, Subject::request, std::string(what) + " could not be decoded: " + problem);
}

Result<Value> parse_json_object(std::string_view json, std::string_view what) {
  if (json.size() > max_request_bytes) {
    return bad_json(what, fmt::format("the limit is {} bytes", max_request_bytes));
  }
  simdjson::dom::parser parser;
  simdjson::dom::element root;
  const simdjson::padded_string padded(json);
  auto problem = parser.allocate(json.size(), max_nesting);
  if (problem == simdjson::SUCCESS) problem = parser.parse(padded).get(root);
  if (problem != simdjson::SUCCESS) return bad_json(what, simdjson::error_message(problem));
  if (!root.is_object() && !root.is_null()) return bad_json(what, "expected a JSON object");
  std::size_t count = 0;
  Value value = from_json(root, count);
  if (count > max_tokens) return bad_json(what, fmt::format("the limit is {} values", max_tokens));
  return value;
}

}  // namespace

Result<Request> parse_request(std::string_view json) {
  constexpr std::string_view what = "json request body";
  HANSA_TRY(const Value body, parse_json_object(json, what));
  const auto is_optional = [&](std::string_view member, Value::Kind kind) {
    return body[member].is_null() || body[member].kind == kind;
  };
  if (!is_optional("query", Value::Kind::string) || !is_optional("operationName", Value::Kind::string) ||
      !is_optional("variables", Value::Kind::object)) {
    return bad_json(what, R"("query" and "operationName" must be strings, and "variables" must be an object)");
  }
  return Request{body["query"].text, body["operationName"].text, body["variables"]};
}

Result<Value> parse_variables(std::string_view json) {
  if (json.empty()) return Value();
  return parse_json_object(json, "variables");
}

}  // namespace hansa::graphql
