#include "extensions/search/graphql/schema.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "extensions/search/graphql/grammar.h"
#include "extensions/search/graphql/literal.h"

namespace hansa::graphql {
namespace {

// The definitions that every schema has (sections 3.5, 3.13 and 4.2). The last type only carries the meta-fields.
constexpr std::string_view built_in_definitions = R"(
scalar Int
scalar String
scalar Boolean
"Omits the selection if the argument is true."
directive @skip(if: Boolean!) on FIELD | FRAGMENT_SPREAD | INLINE_FRAGMENT
"Omits the selection if the argument is false."
directive @include(if: Boolean!) on FIELD | FRAGMENT_SPREAD | INLINE_FRAGMENT
type __Schema {
  description: String, types: [__Type!]!, queryType: __Type!, mutationType: __Type, subscriptionType: __Type
  directives: [__Directive!]!
}
type __Type {
  kind: __TypeKind!, name: String, description: String, specifiedByURL: String
  fields(includeDeprecated: Boolean = false): [__Field!], interfaces: [__Type!], possibleTypes: [__Type!]
  enumValues(includeDeprecated: Boolean = false): [__EnumValue!]
  inputFields(includeDeprecated: Boolean = false): [__InputValue!], ofType: __Type, isOneOf: Boolean
}
enum __TypeKind { SCALAR OBJECT INTERFACE UNION ENUM INPUT_OBJECT LIST NON_NULL }
type __Field {
  name: String!, description: String, args(includeDeprecated: Boolean = false): [__InputValue!]!, type: __Type!
  isDeprecated: Boolean!, deprecationReason: String
}
type __InputValue {
  name: String!, description: String, type: __Type!, defaultValue: String, isDeprecated: Boolean!
  deprecationReason: String
}
type __EnumValue { name: String!, description: String, isDeprecated: Boolean!, deprecationReason: String }
type __Directive {
  name: String!, description: String, isRepeatable: Boolean!, locations: [__DirectiveLocation!]!
  args(includeDeprecated: Boolean = false): [__InputValue!]!
}
enum __DirectiveLocation {
  QUERY MUTATION SUBSCRIPTION FIELD FRAGMENT_DEFINITION FRAGMENT_SPREAD INLINE_FRAGMENT VARIABLE_DEFINITION SCHEMA
  SCALAR OBJECT FIELD_DEFINITION ARGUMENT_DEFINITION INTERFACE UNION ENUM ENUM_VALUE INPUT_OBJECT INPUT_FIELD_DEFINITION
}
type __MetaFields { __typename: String!, __schema: __Schema!, __type(name: String!): __Type }
)";

std::string read_description(const SyntaxNode& node) {
  const SyntaxNode* description = node.child(SyntaxNode::Kind::description);
  return description != nullptr ? read_value(description->children.front()).text : std::string();
}

std::vector<FieldDefinition> read_definitions(const SyntaxNode& parent) {
  std::vector<FieldDefinition> definitions;
  for (const SyntaxNode& node : parent.children) {
    if (node.kind != SyntaxNode::Kind::field_definition) continue;
    FieldDefinition& definition = definitions.emplace_back();
    definition.name = read_name(node);
    definition.description = read_description(node);
    definition.arguments = read_definitions(node);
    if (const SyntaxNode* type = node.child(SyntaxNode::Kind::type)) definition.type = read_type(*type);
    if (const SyntaxNode* value = node.child(SyntaxNode::Kind::default_value)) {
      definition.default_value = read_value(value->children.front());
      definition.default_text = value->text;
    }
  }
  return definitions;
}

Result<TypeDefinition::Kind> read_type_kind(std::string_view keyword) {
  if (keyword == "scalar") return TypeDefinition::Kind::scalar;
  if (keyword == "type") return TypeDefinition::Kind::object;
  if (keyword == "enum") return TypeDefinition::Kind::enumeration;
  if (keyword == "input") return TypeDefinition::Kind::input;
  return make_error(ErrorCode::invalid, "the schema has the unsupported definition " + in_quotes(keyword));
}

}  // namespace

std::string Type::text() const {
  if (is_non_null()) return unwrapped().text() + '!';
  return is_list() ? '[' + unwrapped().text() + ']' : named->name;
}

const FieldDefinition* find_definition(std::span<const FieldDefinition> definitions, std::string_view name) {
  const auto found = std::ranges::find(definitions, name, &FieldDefinition::name);
  return found == definitions.end() ? nullptr : &*found;
}

Result<std::unique_ptr<const Schema>> Schema::parse(std::string_view text) {
  std::unique_ptr<Schema> schema(new Schema);
  HANSA_RETURN_IF_ERROR(schema->add_definitions(text));
  HANSA_RETURN_IF_ERROR(schema->add_definitions(built_in_definitions));
  schema->meta_fields_ = std::move(schema->types_.back().fields);
  schema->types_.pop_back();
  HANSA_RETURN_IF_ERROR(schema->resolve_types(schema->meta_fields_));
  for (DirectiveDefinition& directive : schema->directives_)
    HANSA_RETURN_IF_ERROR(schema->resolve_types(directive.arguments));
  for (TypeDefinition& type : schema->types_) {
    if (type.kind != TypeDefinition::Kind::enumeration) HANSA_RETURN_IF_ERROR(schema->resolve_types(type.fields));
  }
  schema->query_ = schema->type("Query");
  if (schema->query_ == nullptr) return make_error(ErrorCode::invalid, "the schema has no type Query");
  return std::unique_ptr<const Schema>(std::move(schema));
}

Result<void> Schema::add_definitions(std::string_view text) {
  ErrorList errors(text);
  const auto document = parse_schema_syntax(text, errors);
  if (!document) {
    const QueryError error = errors.take().front();
    return make_error(ErrorCode::invalid,
                      fmt::format("line {} of the schema: {}", error.location->line, error.message));
  }
  for (const SyntaxNode& node : document->children) {
    if (node.kind == SyntaxNode::Kind::type_definition) {
      HANSA_TRY(const auto kind, read_type_kind(node.child(SyntaxNode::Kind::keyword)->text));
      types_.push_back({kind, read_name(node), read_description(node), read_definitions(node)});
      continue;
    }
    directives_.push_back({read_name(node), read_description(node), read_definitions(node), {}});
    for (const SyntaxNode& child : node.children) {
      if (child.kind == SyntaxNode::Kind::directive_location) directives_.back().locations.emplace_back(child.text);
    }
  }
  return {};
}

Result<void> Schema::resolve_types(std::vector<FieldDefinition>& definitions) const {
  for (FieldDefinition& definition : definitions) {
    definition.type.named = type(definition.type.name);
    if (definition.type.named == nullptr) {
      return make_error(ErrorCode::invalid, "the schema does not define the type of " + in_quotes(definition.name));
    }
    HANSA_RETURN_IF_ERROR(resolve_types(definition.arguments));
  }
  return {};
}

const TypeDefinition* Schema::type(std::string_view name) const {
  const auto found = std::ranges::find(types_, name, &TypeDefinition::name);
  return found == types_.end() ? nullptr : &*found;
}

const DirectiveDefinition* Schema::directive(std::string_view name) const {
  const auto found = std::ranges::find(directives_, name, &DirectiveDefinition::name);
  return found == directives_.end() ? nullptr : &*found;
}

const FieldDefinition* Schema::field(const TypeDefinition& parent, std::string_view name) const {
  if (!name.starts_with("__")) return find_definition(parent.fields, name);
  return &parent == query_ || name == "__typename" ? find_definition(meta_fields_, name) : nullptr;
}

}  // namespace hansa::graphql
