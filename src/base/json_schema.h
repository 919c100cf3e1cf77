// Describes a type of base/json_fields.h as a schema of OpenAPI 3.0.
//
// Thread safety: an object belongs to one thread.
#pragma once

#include <string>
#include <typeinfo>

#include "base/json_fields.h"

namespace hansa {

class Schemas {
 public:
  // Returns the schema. A struct of the namespace hansa::answers goes to named(), and the result refers to it.
  template <class T>
  Json of(const FieldRules& rules = no_field_rules);
  const Json& named() const { return named_; }

  // While this is set, objects have the defaults of their fields, and refuse other fields.
  bool describes_request = false;

 private:
  struct FieldDescribing {
    Schemas& schemas;
    Json& object;

    template <class T>
    void operator()(const char* name, const T& member, FieldPresence presence, const FieldRules& rules) const {
      if constexpr (OptionalField<T>) {
        if (is_sparse(presence)) return add_property(object, name, schemas.of<typename T::value_type>(rules), true);
      }
      Json schema = schemas.of<T>(rules);
      if (schemas.describes_request && is_sparse(presence)) add_default(schema, json_of(member));
      add_property(object, name, std::move(schema), is_sparse(presence));
    }
  };

  template <class T>
  Json of_type(const FieldRules& rules);
  Json of_struct(const std::type_info& type, const char* about, void (*add_fields)(FieldDescribing));
  Json with_rules(Json schema, const FieldRules& rules) const;
  Json or_null(Json schema) const;
  static void add_property(Json& object, const char* name, Json schema, bool may_be_absent);
  static void add_default(Json& schema, const Json& value);

  Json named_ = Json::object();
};

// For FieldRules::shape.
template <class T>
Json shape_of(Schemas& schemas) {
  return schemas.of<T>();
}

template <class T>
Json Schemas::of(const FieldRules& rules) {
  if constexpr (OptionalField<T>) {
    return or_null(of<typename T::value_type>(rules));
  } else {
    return with_rules(rules.shape != nullptr ? rules.shape(*this) : of_type<T>(rules), rules);
  }
}

template <class T>
Json Schemas::of_type(const FieldRules& rules) {
  if constexpr (std::same_as<T, Json>) {
    return Json::object();
  } else if constexpr (std::same_as<T, bool>) {
    return {{"type", "boolean"}};
  } else if constexpr (std::unsigned_integral<T>) {
    return describes_request ? Json{{"type", "integer"}, {"minimum", 0}} : Json{{"type", "integer"}};
  } else if constexpr (std::integral<T>) {
    return {{"type", "integer"}};
  } else if constexpr (std::same_as<T, double>) {
    return {{"type", "number"}};
  } else if constexpr (std::same_as<T, std::string> || ParsedField<T>) {
    return {{"type", "string"}};
  } else if constexpr (requires { typename T::mapped_type; }) {
    return {{"type", "object"}, {"additionalProperties", of<typename T::mapped_type>()}};
  } else if constexpr (requires { typename T::value_type; }) {
    return {{"type", "array"},
            {"items", of<typename T::value_type>({.format = rules.format, .choices = rules.choices})}};
  } else {
    const char* about = nullptr;
    if constexpr (requires { T::about; }) about = T::about;
    return of_struct(typeid(T), about, [](FieldDescribing describing) {
      const T sample{};
      visit_fields(sample, describing);
    });
  }
}

}  // namespace hansa
