#include "extensions/search/graphql/operation.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "extensions/search/graphql/coercion.h"
#include "extensions/search/graphql/collection.h"
#include "extensions/search/graphql/document.h"
#include "extensions/search/graphql/validation.h"

namespace hansa::graphql {
namespace {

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
