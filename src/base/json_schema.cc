#include "base/json_schema.h"

#include <cxxabi.h>

#include <cstdlib>
#include <memory>
#include <utility>

#include "base/strings.h"

namespace hansa {
namespace {

constexpr std::string_view schema_reference_prefix = "#/components/schemas/";

// Returns "User" for hansa::answers::User, and an empty string for a type of another namespace or a nested one.
std::string name_of_answer(const std::type_info& type) {
  constexpr std::string_view prefix = "hansa::answers::";
  const std::unique_ptr<char, decltype(&std::free)> full(abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr),
                                                         &std::free);
  const std::string name = full ? full.get() : "";
  const bool is_named = name.starts_with(prefix) && name.find_first_of(":<", prefix.size()) == std::string::npos;
  return is_named ? name.substr(prefix.size()) : std::string();
}

void add_string_rules(Json& schema, const FieldRules& rules) {
  if (rules.format == FieldFormat::time) schema["format"] = "date-time";
  if (rules.format == FieldFormat::password) schema["format"] = "password";
  if (rules.choices != nullptr) {
    for (const std::string_view choice : strings::split(rules.choices, ' ')) schema["enum"].push_back(choice);
    return;
  }
  // The schema counts characters, which are never more than the bytes. A minimum above 1 would not hold.
  if (rules.min > 0 || rules.format == FieldFormat::line) schema["minLength"] = 1;
  if (rules.format == FieldFormat::text || rules.format == FieldFormat::line) schema["maxLength"] = max_field_bytes;
  if (rules.max) schema["maxLength"] = *rules.max;
}

}  // namespace

Json Schemas::of_struct(const std::type_info& type, const char* about, void (*add_fields)(FieldDescribing)) {
  const std::string name = name_of_answer(type);
  Json reference = {{"$ref", std::string(schema_reference_prefix) + name}};
  if (named_.contains(name)) return reference;
  Json object = {{"type", "object"}, {"properties", Json::object()}};
  if (about != nullptr) object["description"] = about;
  if (name.empty()) {
    if (describes_request) object["additionalProperties"] = false;
    add_fields({*this, object});
    return object;
  }
  const bool was_request = std::exchange(describes_request, false);
  add_fields({*this, object});
  describes_request = was_request;
  named_[name] = std::move(object);
  return reference;
}

Json Schemas::with_rules(Json schema, const FieldRules& rules) const {
  const std::string type = json_string(schema, "type");
  if (type == "string") add_string_rules(schema, rules);
  if (type == "array" || type == "integer") {
    if (rules.format == FieldFormat::page_size) schema["minimum"] = 1;
    if (rules.min) schema[type == "array" ? "minItems" : "minimum"] = *rules.min;
    if (rules.max) schema[type == "array" ? "maxItems" : "maximum"] = *rules.max;
  }
  if (rules.about != nullptr) {
    if (schema.contains("$ref")) schema = {{"allOf", Json::array({schema})}};  // Siblings of a reference are ignored.
    schema["description"] = rules.about;
  }
  return rules.nullable ? or_null(std::move(schema)) : schema;
}

// `nullable` works only beside `type`, so a nullable answer is repeated in place.
Json Schemas::or_null(Json schema) const {
  const std::string reference = json_string(schema.contains("allOf") ? schema["allOf"][0] : schema, "$ref");
  if (!reference.empty()) {
    Json repeated = named_.at(reference.substr(schema_reference_prefix.size()));
    if (schema.contains("description")) repeated["description"] = schema["description"];
    schema = std::move(repeated);
  }
  if (schema.contains("type")) schema["nullable"] = true;
  if (schema.contains("enum") && !schema["enum"].back().is_null()) schema["enum"].push_back(nullptr);
  return schema;
}

void Schemas::add_property(Json& object, const char* name, Json schema, bool may_be_absent) {
  object["properties"][name] = std::move(schema);
  if (!may_be_absent) object["required"].push_back(name);
}

void Schemas::add_default(Json& schema, const Json& value) {
  const bool is_empty = value.empty() || value == false || value == 0 || value == "";
  if (!is_empty && !value.is_structured()) schema["default"] = value;
}

}  // namespace hansa
