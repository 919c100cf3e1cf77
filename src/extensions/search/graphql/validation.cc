#include "extensions/search/graphql/validation.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "extensions/search/graphql/coercion.h"
#include "extensions/search/graphql/collection.h"
#include "extensions/search/graphql/limits.h"

namespace hansa::graphql {
namespace {

// What one operation or fragment refers to directly.
struct References {
  std::vector<VariableUse> variables;
  std::vector<const Selection*> spreads;  // Only of fragments that exist.
};

using FragmentReferences = std::map<std::string_view, References>;

// Checks one operation or fragment against the schema, without following its fragment spreads.
class TypeChecker {
 public:
  TypeChecker(const Document& document, const Schema& schema, ErrorList& errors)
      : document_(document),
        schema_(schema),
        errors_(errors),
        coercer_(errors, [this](const VariableUse& use) { references_.variables.push_back(use); }) {}

  References check(const OperationDefinition& operation) {
    std::set<std::string_view> names;
    for (const VariableDefinition& variable : operation.variables) {
      if (!names.insert(variable.name).second) {
        errors_.add("the variable " + in_quotes('$' + variable.name) + " is defined twice", variable.offset);
      }
      check_variable(variable);
    }
    for (const VariableUse& use : std::exchange(references_.variables, {})) {
      errors_.add("the definition of a variable must not use a variable", use.offset);
    }
    check_directives(operation.directives, "QUERY");
    if (operation.keyword == "query") {
      check_selections(operation.selections, schema_.query());
    } else {
      errors_.add("the schema has only queries, and no " + operation.keyword, operation.offset);
    }
    return std::exchange(references_, {});
  }

  References check(const Selection& fragment) {
    check_directives(fragment.directives, "FRAGMENT_DEFINITION");
    if (const TypeDefinition* type = condition_of(fragment)) check_selections(fragment.selections, *type);
    return std::exchange(references_, {});
  }

 private:
  // Section 5.8.2.
  void check_variable(const VariableDefinition& variable) {
    check_directives(variable.directives, "VARIABLE_DEFINITION");
    if (variable.type.named == nullptr || variable.type.named->kind == TypeDefinition::Kind::object) {
      errors_.add("the schema has no input type " + in_quotes(variable.type.name), variable.offset);
    } else if (variable.default_value) {
      coercer_.literal(*variable.default_value, variable.type.get());
    }
  }

  // Section 5.7.
  void check_directives(std::span<const Directive> directives, std::string_view location) {
    std::set<std::string_view> names;
    for (const Directive& directive : directives) {
      const std::string name = '@' + directive.name;
      const DirectiveDefinition* definition = schema_.directive(directive.name);
      if (definition == nullptr) {
        errors_.add("the schema has no directive " + in_quotes(name), directive.offset);
        continue;
      }
      if (std::ranges::find(definition->locations, location) == definition->locations.end()) {
        errors_.add("the directive " + in_quotes(name) + " is not allowed on " + std::string(location),
                    directive.offset);
      } else if (!names.insert(directive.name).second) {
        errors_.add("the directive " + in_quotes(name) + " is given twice", directive.offset);
      }
      coercer_.arguments(directive.arguments, definition->arguments, name);
    }
  }

  void check_selections(std::span<const Selection> selections, const TypeDefinition& parent) {
    for (const Selection& selection : selections) {
      if (selection.kind == Selection::Kind::field) {
        check_field(selection, parent);
      } else if (selection.kind == Selection::Kind::fragment_spread) {
        check_spread(selection, parent);
      } else {
        check_inline_fragment(selection, parent);
      }
    }
  }

  // Sections 5.3.1, 5.3.3, 5.4 and 5.6.
  void check_field(const Selection& field, const TypeDefinition& parent) {
    check_directives(field.directives, "FIELD");
    const FieldDefinition* definition = schema_.field(parent, field.name);
    if (definition == nullptr) {
      errors_.add("the type " + in_quotes(parent.name) + " has no field " + in_quotes(field.name), field.offset);
      return;
    }
    coercer_.arguments(field.arguments, definition->arguments, field.name);
    const TypeDefinition& type = *definition->type.named;
    const bool is_object = type.kind == TypeDefinition::Kind::object;
    if (is_object == field.selections.empty()) {
      errors_.add("the field " + in_quotes(field.name) + " of type " + in_quotes(definition->type.get().text()) +
                      (is_object ? " needs a selection of fields in braces" : " has no fields to select"),
                  field.offset);
    } else if (is_object) {
      check_selections(field.selections, type);
    }
  }

  // Section 5.5.2.1.
  void check_spread(const Selection& spread, const TypeDefinition& parent) {
    check_directives(spread.directives, "FRAGMENT_SPREAD");
    const auto fragment = document_.fragments.find(spread.name);
    if (fragment == document_.fragments.end()) {
      errors_.add("the fragment " + in_quotes(spread.name) + " is not defined", spread.offset);
      return;
    }
    references_.spreads.push_back(&spread);
    check_applicable(fragment->second.type_condition, parent, spread.offset);
  }

  void check_inline_fragment(const Selection& fragment, const TypeDefinition& parent) {
    check_directives(fragment.directives, "INLINE_FRAGMENT");
    const TypeDefinition* type = fragment.type_condition.empty() ? &parent : condition_of(fragment);
    if (type == nullptr) return;
    check_applicable(type->name, parent, fragment.offset);
    check_selections(fragment.selections, *type);
  }

  // Section 5.5.2.3.
  void check_applicable(std::string_view condition, const TypeDefinition& parent, Offset offset) {
    if (condition == parent.name) return;
    errors_.add("a fragment on " + in_quotes(condition) + " cannot be used within " + in_quotes(parent.name), offset);
  }

  // Sections 5.5.1.2 and 5.5.1.3.
  const TypeDefinition* condition_of(const Selection& fragment) {
    const TypeDefinition* type = schema_.type(fragment.type_condition);
    if (type != nullptr && type->kind == TypeDefinition::Kind::object) return type;
    errors_.add("the schema has no object type " + in_quotes(fragment.type_condition), fragment.offset);
    return nullptr;
  }

  const Document& document_;
  const Schema& schema_;
  ErrorList& errors_;
  References references_;
  Coercer coercer_;
};

// Finds the fragments that an operation reaches and the variables that it uses. Reports cycles (section 5.5.2.2).
class ReferenceWalk {
 public:
  ReferenceWalk(const FragmentReferences& fragments, ErrorList& errors) : fragments_(fragments), errors_(errors) {}

  void visit(const References& references) {
    variables_.insert(variables_.end(), references.variables.begin(), references.variables.end());
    for (const Selection* spread : references.spreads) {
      if (path_.contains(spread->name)) {
        errors_.add("the fragment " + in_quotes(spread->name) + " contains itself", spread->offset);
      } else if (reached_.insert(spread->name).second) {
        path_.insert(spread->name);
        visit(fragments_.at(spread->name));
        path_.erase(spread->name);
      }
    }
  }

  const std::set<std::string_view>& reached() const { return reached_; }
  const std::vector<VariableUse>& variables() const { return variables_; }

 private:
  const FragmentReferences& fragments_;
  ErrorList& errors_;
  std::set<std::string_view> reached_;
  std::set<std::string_view> path_;
  std::vector<VariableUse> variables_;
};

// Implements AreTypesCompatible() of section 5.8.5.
bool is_subtype(Type given, Type expected) {
  if (expected.is_non_null() && !given.is_non_null()) return false;
  given = given.nullable();
  expected = expected.nullable();
  if (given.is_list() != expected.is_list()) return false;
  return given.is_list() ? is_subtype(given.unwrapped(), expected.unwrapped()) : given.named == expected.named;
}

// Sections 5.8.3 to 5.8.5.
void check_variable_uses(const OperationDefinition& operation, std::span<const VariableUse> uses, ErrorList& errors) {
  for (const VariableUse& use : uses) {
    const auto variable = std::ranges::find(operation.variables, use.name, &VariableDefinition::name);
    const auto name = [&] { return "the variable " + in_quotes('$' + std::string(use.name)); };
    if (variable == operation.variables.end()) {
      errors.add(name() + " is not defined by the operation", use.offset);
      continue;
    }
    const Type type = variable->type.get();
    const bool has_default = use.has_default || (variable->default_value && !variable->default_value->is_null());
    if (!is_subtype(type, has_default ? use.type.nullable() : use.type)) {
      errors.add(
          name() + " has type " + in_quotes(type.text()) + ", but " + in_quotes(use.type.text()) + " is expected",
          use.offset);
    }
  }
  for (const VariableDefinition& variable : operation.variables) {
    if (std::ranges::find(uses, variable.name, &VariableUse::name) == uses.end()) {
      errors.add("the variable " + in_quotes('$' + variable.name) + " is never used", variable.offset);
    }
  }
}

// Section 5.2.
void check_operation_names(const Document& document, ErrorList& errors) {
  std::set<std::string_view> names;
  for (const OperationDefinition& operation : document.operations) {
    if (operation.name.empty() && document.operations.size() > 1) {
      errors.add("an operation needs a name if the document has several", operation.offset);
    } else if (!names.insert(operation.name).second) {
      errors.add("the operation " + in_quotes(operation.name) + " is defined twice", operation.offset);
    }
  }
}

// Checks section 5.3.2 and the depth. Without abstract types, fields merge if their names and arguments are equal.
void check_merging(const std::vector<FieldGroup>& groups, std::size_t depth, FieldCollector& collector,
                   ErrorList& errors) {
  for (const FieldGroup& group : groups) {
    const Selection& first = *group.front();
    if (depth > max_depth) {
      errors.add(fmt::format("fields are nested more than {} levels deep", max_depth), first.offset, limit_exceeded);
      return;
    }
    const auto conflict = std::find_if(group.begin() + 1, group.end(), [&](const Selection* other) {
      return other->name != first.name || !same_value(other->arguments, first.arguments);
    });
    if (conflict != group.end()) {
      errors.add("the key " + in_quotes(first.key) + " stands for different fields or arguments; use an alias",
                 (*conflict)->offset);
    } else {
      check_merging(collector.collect(group), depth + 1, collector, errors);
    }
  }
}

void check_expanded_operations(const Document& document, ErrorList& errors) {
  FieldCollector collector(document, [](const Selection&) { return true; });
  for (const OperationDefinition& operation : document.operations) {
    const std::vector<FieldGroup> roots = collector.collect(operation.selections);
    if (roots.size() > max_root_fields) {
      errors.add(fmt::format("the operation has more than {} top-level fields; divide it", max_root_fields),
                 operation.offset, limit_exceeded);
    }
    check_merging(roots, 1, collector, errors);
    if (collector.exhausted()) {
      errors.add(
          fmt::format("the document has more than {} selections after its fragments are expanded; select fewer fields",
                      max_cost),
          operation.offset, limit_exceeded);
      return;
    }
  }
}

}  // namespace

// Each stage relies on the earlier ones, and reports nothing that would only follow from their errors.
void validate(const Document& document, const Schema& schema, ErrorList& errors) {
  check_operation_names(document, errors);
  TypeChecker checker(document, schema, errors);
  std::vector<References> operations;
  for (const OperationDefinition& operation : document.operations) operations.push_back(checker.check(operation));
  FragmentReferences fragments;
  for (const auto& [name, fragment] : document.fragments) fragments.emplace(name, checker.check(fragment));

  std::set<std::string_view> used;
  for (std::size_t i = 0; i < operations.size() && errors.empty(); ++i) {
    ReferenceWalk walk(fragments, errors);
    walk.visit(operations[i]);
    check_variable_uses(document.operations[i], walk.variables(), errors);
    used.insert(walk.reached().begin(), walk.reached().end());
  }
  if (!errors.empty()) return;
  for (const auto& [name, fragment] : document.fragments) {
    if (!used.contains(name)) errors.add("the fragment " + in_quotes(name) + " is never used", fragment.offset);
  }
  if (errors.empty()) check_expanded_operations(document, errors);
}

}  // namespace hansa::graphql
