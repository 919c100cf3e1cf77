#include "extensions/search/graphql/introspection.h"

#include <string>
#include <string_view>
#include <vector>

namespace hansa::graphql {
namespace {

Output type_output(Type type);

Output text_or_null(const std::string& text) {
  return text.empty() ? Output() : Output(text);
}

// Serves __Field, __InputValue and __EnumValue. Validation has ensured that only their own fields are asked for.
Output definitions_output(const std::vector<FieldDefinition>& definitions) {
  return list(definitions, [](const FieldDefinition& definition) {
    return object([&definition](std::string_view field) -> Output {
      if (field == "name") return definition.name;
      if (field == "description") return text_or_null(definition.description);
      if (field == "args") return definitions_output(definition.arguments);
      if (field == "type") return type_output(definition.type.get());
      if (field == "defaultValue") return text_or_null(definition.default_text);
      if (field == "isDeprecated") return false;
      return {};
    });
  });
}

std::string_view kind_name(Type type) {
  if (type.is_non_null()) return "NON_NULL";
  if (type.is_list()) return "LIST";
  switch (type.named->kind) {
    case TypeDefinition::Kind::object: return "OBJECT";
    case TypeDefinition::Kind::enumeration: return "ENUM";
    case TypeDefinition::Kind::input: return "INPUT_OBJECT";
    case TypeDefinition::Kind::scalar: break;
  }
  return "SCALAR";
}

Output type_output(Type type) {
  return object([type](std::string_view field) -> Output {
    using Kind = TypeDefinition::Kind;
    if (field == "kind") return kind_name(type);
    if (!type.wrappers.empty()) return field == "ofType" ? type_output(type.unwrapped()) : Output();
    const TypeDefinition& named = *type.named;
    if (field == "name") return named.name;
    if (field == "description") return text_or_null(named.description);
    if (field == "fields" && named.kind == Kind::object) return definitions_output(named.fields);
    if (field == "interfaces" && named.kind == Kind::object) return Output::List{};
    if (field == "enumValues" && named.kind == Kind::enumeration) return definitions_output(named.fields);
    if (field == "inputFields" && named.kind == Kind::input) return definitions_output(named.fields);
    if (field == "isOneOf" && named.kind == Kind::input) return false;
    return {};
  });
}

Output named_type_output(const TypeDefinition& type) {
  return type_output({.named = &type});
}

Output directive_output(const DirectiveDefinition& directive) {
  return object([&directive](std::string_view field) -> Output {
    if (field == "name") return directive.name;
    if (field == "description") return text_or_null(directive.description);
    if (field == "args") return definitions_output(directive.arguments);
    if (field == "locations") return list(directive.locations, text_or_null);
    if (field == "isRepeatable") return false;
    return unresolved(field);
  });
}

Output schema_output(const Schema& schema) {
  return object([&schema](std::string_view field) -> Output {
    if (field == "types") return list(schema.types(), named_type_output);
    if (field == "queryType") return named_type_output(schema.query());
    if (field == "directives") return list(schema.directives(), directive_output);
    return {};
  });
}

}  // namespace

bool is_introspection(const Field& field) {
  return field.name().starts_with("__");
}

Output introspect(const Schema& schema, const Field& field) {
  if (field.name() == "__schema") return schema_output(schema);
  if (field.name() == "__typename") return schema.query().name;
  const TypeDefinition* type = schema.type(field.arguments["name"].text);
  return type != nullptr ? named_type_output(*type) : Output();
}

}  // namespace hansa::graphql
