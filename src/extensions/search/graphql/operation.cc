#include "extensions/search/graphql/operation.h"

#include <fmt/core.h>
#include <simdjson.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>

#include "extensions/search/graphql/coercion.h"
#include "extensions/search/graphql/collection.h"
#include "extensions/search/graphql/document.h"
#include "extensions/search/graphql/limits.h"
#include "extensions/search/graphql/validation.h"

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

// Implements GetOperation() of section 6.1.
const OperationDefinition* choose_operation(const Document& document, std::string_view name, ErrorList& errors) {
  if (name.empty()) {
    if (document.operations.size() == 1) return &document.operations.front();
    errors.add("the document has several operations; choose one with operationName", std::nullopt);
    return nullptr;
  }
  const auto found = std::ranges::find(document.operations, name, &OperationDefinition::name);
  if (found != document.operations.end()) return &*found;
  errors.add("the document has no operation " + in_quotes(name), std::nullopt);
  return nullptr;
}

// Implements CoerceVariableValues() of section 6.1.2.
Value coerce_variables(const OperationDefinition& operation, const Value& given, ErrorList& errors) {
  const Value none;
  Coercer coercer(errors, none);
  Value variables{.kind = Value::Kind::object};
  for (const VariableDefinition& variable : operation.variables) {
    const Type type = variable.type.get();
    const Value* value = given.find(variable.name);
    if (value == nullptr && variable.default_value) {
      variables.items.push_back(coercer.literal(*variable.default_value, type));
    } else if (value != nullptr || type.is_non_null()) {
      variables.items.push_back(coercer.variable(given[variable.name], type, variable.name, variable.offset));
    } else {
      continue;
    }
    variables.items.back().name = variable.name;
  }
  return variables;
}

// Builds the fields of a valid operation.
class FieldBuilder {
 public:
  FieldBuilder(const Schema& schema, const Document& document, const Value& variables, ErrorList& errors)
      : schema_(schema),
        coercer_(errors, variables),
        collector_(document, [this](const Selection& selection) { return is_included(selection); }) {}

  std::vector<Field> build(const OperationDefinition& operation) {
    return build(collector_.collect(operation.selections), schema_.query());
  }

 private:
  std::vector<Field> build(const std::vector<FieldGroup>& groups, const TypeDefinition& parent) {
    std::vector<Field> fields;
    fields.reserve(groups.size());
    for (const FieldGroup& group : groups) {
      const Selection& first = *group.front();
      const FieldDefinition* definition = schema_.field(parent, first.name);
      fields.push_back({.key = first.key,
                        .definition = definition,
                        .arguments = coercer_.arguments(first.arguments, definition->arguments, first.name),
                        .fields = build(collector_.collect(group), *definition->type.named),
                        .offset = first.offset});
    }
    return fields;
  }

  bool is_included(const Selection& selection) {
    return std::ranges::all_of(selection.directives, [&](const Directive& directive) {
      const Value arguments =
          coercer_.arguments(directive.arguments, schema_.directive(directive.name)->arguments, directive.name);
      return arguments["if"].boolean() == (directive.name == "include");
    });
  }

  const Schema& schema_;
  Coercer coercer_;
  FieldCollector collector_;
};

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

bool Field::selects(std::string_view descendant) const {
  return std::ranges::any_of(
      fields, [&](const Field& field) { return field.name() == descendant || field.selects(descendant); });
}

std::size_t memory_of(const std::vector<Field>& fields) {
  std::size_t bytes = 0;
  for (const Field& field : fields) {
    bytes += sizeof field + field.key.size() + memory_of(field.arguments) + memory_of(field.fields);
  }
  return bytes;
}

std::expected<std::vector<Field>, std::vector<QueryError>> prepare(const Schema& schema, const Request& request) {
  ErrorList errors(request.document);
  const auto failure = [&] { return std::unexpected(errors.take()); };
  const std::optional<Document> document = parse_document(request.document, schema, errors);
  if (document) validate(*document, schema, errors);
  if (!errors.empty()) return failure();
  const OperationDefinition* operation = choose_operation(*document, request.operation_name, errors);
  if (operation == nullptr) return failure();
  const Value variables = coerce_variables(*operation, request.variables, errors);
  if (!errors.empty()) return failure();
  std::vector<Field> fields = FieldBuilder(schema, *document, variables, errors).build(*operation);
  if (!errors.empty()) return failure();
  return fields;
}

}  // namespace hansa::graphql
