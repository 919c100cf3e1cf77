#include "extensions/search/graphql/coercion.h"

#include <fmt/core.h>

#include <utility>

#include "extensions/search/graphql/limits.h"

namespace hansa::graphql {
namespace {

std::string describe_value(const Value& value) {
  switch (value.kind) {
    case Value::Kind::null: return "null";
    case Value::Kind::list: return "a list";
    case Value::Kind::object: return "an object";
    case Value::Kind::string: return "the string " + in_quotes(value.text);
    case Value::Kind::integer:
    case Value::Kind::floating: return "the number " + in_quotes(value.text);
    default: return in_quotes(value.text);
  }
}

// JSON has no enumeration values, so it spells them as strings.
bool fits_leaf_type(const Value& value, const TypeDefinition& type, bool from_json) {
  if (type.kind == TypeDefinition::Kind::enumeration) {
    return value.kind == (from_json ? Value::Kind::string : Value::Kind::enumeration) &&
           find_definition(type.fields, value.text) != nullptr;
  }
  if (type.name == "Int") return value.integer().has_value();
  if (type.name == "Boolean") return value.kind == Value::Kind::boolean;
  return value.kind == Value::Kind::string;  // Custom scalars are strings too.
}

}  // namespace

Value Coercer::literal(const Value& value, Type type) {
  return coerce(value, type, false);
}

Value Coercer::variable(const Value& value, Type type, std::string_view name, Offset offset) {
  json_ = {name, offset};
  Value result = coerce(value, type, false);
  json_.reset();
  return result;
}

Value Coercer::arguments(const Value& given, std::span<const FieldDefinition> definitions, std::string_view owner) {
  return members(given, definitions, owner, "argument");
}

Value Coercer::coerce(const Value& value, Type type, bool has_default) {
  if (value.kind == Value::Kind::variable) return substitute(value, type, has_default);
  if (!reserve(sizeof(Value) + value.text.size())) return {};
  const Type nullable = type.nullable();
  if (value.is_null()) {
    if (!type.is_non_null()) return {};
  } else if (nullable.is_list()) {
    Value list{.kind = Value::Kind::list};
    // A single value stands for a list of one element.
    for (const Value& item : value.kind == Value::Kind::list ? std::span(value.items) : std::span(&value, 1)) {
      list.items.push_back(coerce(item, nullable.unwrapped(), false));
    }
    return list;
  } else if (type.named->kind == TypeDefinition::Kind::input) {
    if (value.kind == Value::Kind::object) return members(value, type.named->fields, type.named->name, "field");
  } else if (fits_leaf_type(value, *type.named, json_.has_value())) {
    const bool enumeration = type.named->kind == TypeDefinition::Kind::enumeration;
    return {.kind = enumeration ? Value::Kind::enumeration : value.kind, .text = value.text};
  }
  return reject(value, "expected a value of type " + in_quotes(type.text()) + ", but found " + describe_value(value));
}

Value Coercer::substitute(const Value& variable, Type type, bool has_default) {
  if (variables_ == nullptr) {
    on_use_({.name = variable.text, .type = type, .has_default = has_default, .offset = variable.offset});
    return {};
  }
  const Value& value = (*variables_)[variable.text];
  if (value.is_null() && type.is_non_null()) {
    return reject(variable, "the variable " + in_quotes('$' + variable.text) + " must not be null here");
  }
  if (!reserve(memory_of(value))) return {};
  return {.kind = value.kind, .text = value.text, .items = value.items};
}

Value Coercer::members(const Value& given, std::span<const FieldDefinition> definitions, std::string_view owner,
                       std::string_view noun) {
  const auto named = [&](std::string_view name) { return std::string(noun) + ' ' + in_quotes(name); };
  for (const Value& member : given.items) {
    if (find_definition(definitions, member.name) == nullptr) {
      reject(member, in_quotes(owner) + " has no " + named(member.name));
    } else if (given.find(member.name) != &member) {
      reject(member, "the " + named(member.name) + " is given twice");
    }
  }
  Value object{.kind = Value::Kind::object};
  for (const FieldDefinition& definition : definitions) {
    const Type type = definition.type.get();
    const Value* value = given.find(definition.name);
    if (is_absent(value)) value = definition.default_value ? &*definition.default_value : nullptr;
    if (value != nullptr) {
      // A default is a literal of the schema, even within JSON.
      const bool is_default = definition.default_value && value == &*definition.default_value;
      const auto origin = std::exchange(json_, is_default ? std::nullopt : json_);
      object.items.push_back(coerce(*value, type, definition.default_value.has_value()));
      object.items.back().name = definition.name;
      json_ = origin;
    } else if (type.is_non_null()) {
      reject(given,
             in_quotes(owner) + " requires the " + named(definition.name) + " of type " + in_quotes(type.text()));
    }
  }
  return object;
}

bool Coercer::is_absent(const Value* value) const {
  if (value == nullptr) return true;
  return value->kind == Value::Kind::variable && variables_ != nullptr && variables_->find(value->text) == nullptr;
}

// A short document can use a long variable many times.
bool Coercer::reserve(std::size_t bytes) {
  if (bytes_ > max_argument_bytes) return false;
  bytes_ += bytes;
  if (bytes_ <= max_argument_bytes) return true;
  errors_.add(fmt::format("the arguments need more than {} bytes of memory", max_argument_bytes), std::nullopt,
              limit_exceeded);
  return false;
}

Value Coercer::reject(const Value& value, const std::string& message) {
  if (json_) {
    errors_.add("variable " + in_quotes('$' + std::string(json_->variable)) + ": " + message, json_->offset);
  } else {
    errors_.add(message, value.offset);
  }
  return {};
}

}  // namespace hansa::graphql
