#include "extensions/search/graphql/document.h"

#include "extensions/search/graphql/grammar.h"
#include "extensions/search/graphql/literal.h"

namespace hansa::graphql {
namespace {

std::vector<Directive> read_directives(const SyntaxNode& parent) {
  std::vector<Directive> directives;
  for (const SyntaxNode& node : parent.children) {
    if (node.kind == SyntaxNode::Kind::directive) {
      directives.push_back({read_name(node), read_members(node), node.offset});
    }
  }
  return directives;
}

std::vector<Selection> read_selections(const SyntaxNode& parent);

Selection read_selection(const SyntaxNode& node) {
  Selection selection;
  selection.name = read_name(node);
  selection.arguments = read_members(node);
  selection.directives = read_directives(node);
  selection.selections = read_selections(node);
  selection.offset = node.offset;
  if (const SyntaxNode* condition = node.child(SyntaxNode::Kind::type_condition)) {
    selection.type_condition = read_name(*condition);
  }
  if (node.kind == SyntaxNode::Kind::field) {
    selection.key = selection.name;
    const bool has_alias = node.children.size() > 1 && node.children[1].kind == SyntaxNode::Kind::name;
    if (has_alias) selection.name = node.children[1].text;
  } else if (node.kind == SyntaxNode::Kind::fragment_definition) {
    selection.kind = Selection::Kind::fragment_definition;
  } else {
    selection.kind = selection.name.empty() ? Selection::Kind::inline_fragment : Selection::Kind::fragment_spread;
  }
  return selection;
}

std::vector<Selection> read_selections(const SyntaxNode& parent) {
  std::vector<Selection> selections;
  for (const SyntaxNode& node : parent.children) {
    if (node.kind == SyntaxNode::Kind::field || node.kind == SyntaxNode::Kind::fragment) {
      selections.push_back(read_selection(node));
    }
  }
  return selections;
}

VariableDefinition read_variable(const SyntaxNode& node, const Schema& schema) {
  VariableDefinition variable;
  variable.name = read_name(node.children.front());
  variable.type = read_type(*node.child(SyntaxNode::Kind::type));
  variable.type.named = schema.type(variable.type.name);
  if (const SyntaxNode* value = node.child(SyntaxNode::Kind::default_value)) {
    variable.default_value = read_value(value->children.front());
  }
  variable.directives = read_directives(node);
  variable.offset = node.offset;
  return variable;
}

OperationDefinition read_operation(const SyntaxNode& node, const Schema& schema) {
  OperationDefinition operation;
  if (const SyntaxNode* keyword = node.child(SyntaxNode::Kind::keyword)) operation.keyword = keyword->text;
  operation.name = read_name(node);
  for (const SyntaxNode& child : node.children) {
    if (child.kind == SyntaxNode::Kind::variable_definition) {
      operation.variables.push_back(read_variable(child, schema));
    }
  }
  operation.directives = read_directives(node);
  operation.selections = read_selections(node);
  operation.offset = node.offset;
  return operation;
}

}  // namespace

std::optional<Document> parse_document(std::string_view text, const Schema& schema, ErrorList& errors) {
  const auto tree = parse_executable_syntax(text, errors);
  if (!tree) return std::nullopt;
  Document document;
  for (const SyntaxNode& node : tree->children) {
    if (node.kind == SyntaxNode::Kind::operation) {
      document.operations.push_back(read_operation(node, schema));
    } else if (!document.fragments.emplace(read_name(node), read_selection(node)).second) {
      errors.add("the fragment " + in_quotes(read_name(node)) + " is defined twice", node.offset);
    }
  }
  return document;
}

}  // namespace hansa::graphql
