// Converts a struct to and from a JSON object, by one list of its fields. Define the list in the struct's own
// namespace, so that argument-dependent lookup finds it:
//
//   void for_fields(Is<Link> auto& link, auto field) {
//     field("size", link.size);
//     field.required("d", link.digest);  // Must be present, whatever the Strictness.
//     field.sparse("gone", link.gone);   // Is not written if it is empty, 0 or false, and may always be absent.
//     field("kind", link.kind, {.about = "Its use.", .choices = "a b"});  // Rules for the admin API.
//   }
//
// A field may be a bool, a number, an enum (any number of its underlying type), a string, a Json value, a type with
// text() and parse(), a struct with a list, or an optional (null if empty), vector, array, tuple or string-keyed map of
// those. A struct is stored as an array instead if `for_items(value)` ties its members. To store a member in another
// form, pass a local variable, and convert it back under `if constexpr (field.reads)`. All functions are pure.
#pragma once

#include <concepts>
#include <cstdint>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>

#include "base/field_rules.h"
#include "base/json.h"
#include "base/result.h"

namespace hansa {

// Matches `Struct` and `const Struct`, so that one list serves for reading and for writing.
template <class T, class Struct>
concept Is = std::same_as<std::remove_const_t<T>, Struct>;

// What a reader accepts, at every depth. It always ignores fields that are not in the list.
enum class Strictness : std::uint8_t {
  complete,  // Every field must be present and have its type.
  typed,     // An absent field keeps its value. A field of another type is an error.
  lenient,   // A field or an item of another type counts as absent.
};

enum class FieldPresence : std::uint8_t {
  ordinary,
  required,
  sparse,
  omitted
};  // `omitted` is sparse and at its default.

constexpr bool is_sparse(FieldPresence presence) {
  return presence == FieldPresence::sparse || presence == FieldPresence::omitted;
}

template <class T>
concept OptionalField = requires(T value) { value.has_value(); };
template <class T>
concept ParsedField = !std::same_as<T, Json> && requires(T value) { T::parse(value.text()); };

// The `field` argument of a list. Calls `visit(name, member, presence)`, with the rules too if it takes them.
template <bool Reads, class Visit>
struct FieldVisitor {
  static constexpr bool reads = Reads;
  Visit visit;

  void operator()(const char* name, auto& member, const FieldRules& rules = no_field_rules) {
    pass(name, member, FieldPresence::ordinary, rules);
  }
  void required(const char* name, auto& member) { pass(name, member, FieldPresence::required, no_field_rules); }
  void sparse(const char* name, auto& member, const auto& usual, const FieldRules& rules = no_field_rules)
    requires(!Is<std::remove_reference_t<decltype(usual)>, FieldRules>)
  {
    pass(name, member, member == usual ? FieldPresence::omitted : FieldPresence::sparse, rules);
  }
  void sparse(const char* name, auto& member, const FieldRules& rules = no_field_rules) {
    if constexpr (requires { member.empty(); }) {
      pass(name, member, member.empty() ? FieldPresence::omitted : FieldPresence::sparse, rules);
    } else {
      pass(name, member, member ? FieldPresence::sparse : FieldPresence::omitted, rules);
    }
  }

  [[gnu::always_inline]] void pass(const char* name, auto& member, FieldPresence presence, const FieldRules& rules) {
    if constexpr (requires { visit(name, member, presence, rules); }) {
      visit(name, member, presence, rules);
    } else {
      visit(name, member, presence);
    }
  }
};

template <class Struct, class Visit>
void visit_fields(Struct& value, Visit visit) {
  for_fields(value, FieldVisitor<!std::is_const_v<Struct>, Visit>{visit});
}

template <class T>
Json json_of(const T& value);

// This and FieldReading are not lambdas, so that all structs share one instantiation for each type of member.
struct FieldWriting {
  Json& object;

  void operator()(const char* name, const auto& member, FieldPresence presence) const {
    if (presence != FieldPresence::omitted) object[name] = json_of(member);
  }
};

// Returns `object` with the fields of `value` added.
template <class Struct>
Json with_fields(Json object, const Struct& value) {
  visit_fields(value, FieldWriting{object});
  return object;
}

template <class T>
Json json_of(const T& value) {
  if constexpr (std::is_arithmetic_v<T> || std::is_enum_v<T> || std::same_as<T, std::string> || std::same_as<T, Json>) {
    return value;
  } else if constexpr (requires { T::parse(value.text()); }) {
    return value.text();
  } else if constexpr (requires { value.has_value(); }) {
    return value ? json_of(*value) : Json();
  } else if constexpr (requires { typename T::mapped_type; }) {
    Json object = Json::object();
    for (const auto& [key, item] : value) object[key] = json_of(item);
    return object;
  } else if constexpr (requires { value.begin(); }) {
    Json list = Json::array();
    for (const auto& item : value) list.push_back(json_of(item));
    return list;
  } else if constexpr (requires { std::tuple_size<T>::value; }) {
    return std::apply([](const auto&... item) { return Json(Json::array_t{json_of(item)...}); }, value);
  } else if constexpr (requires { for_items(value); }) {
    return json_of(for_items(value));
  } else {
    return with_fields(Json::object(), value);
  }
}

template <class T>
bool read_json(const Json& json, T& out, Strictness strictness);

struct FieldReading {
  const Json& object;
  Strictness strictness;
  const char*& bad;  // Receives the name of the first bad field.

  void operator()(const char* name, auto& member, FieldPresence presence) const {
    const auto found = object.find(name);
    const bool needed = presence == FieldPresence::required ||
                        (presence == FieldPresence::ordinary && strictness == Strictness::complete);
    const bool valid = found != object.end() && read_json(*found, member, strictness);
    const bool excused = !needed && (found == object.end() || strictness == Strictness::lenient);
    if (!valid && !excused && bad == nullptr) bad = name;
  }
};

// Fails with ErrorCode::invalid and a phrase that names the first bad field, for the caller's own message. The other
// fields are read all the same.
template <class Struct>
Result<void> read_fields(const Json& object, Struct& out, Strictness strictness) {
  if (!object.is_object()) return make_error(ErrorCode::invalid, "it is not a JSON object");
  const char* bad = nullptr;
  visit_fields(out, FieldReading{object, strictness, bad});
  if (bad == nullptr) return {};
  return make_error(ErrorCode::invalid, std::string("missing or invalid \"") + bad + "\"");
}

// Returns false if `json` does not have the type of `out`, or is out of its range.
template <class T>
bool read_json(const Json& json, T& out, Strictness strictness) {
  if constexpr (std::same_as<T, Json>) {
    out = json;
  } else if constexpr (std::same_as<T, bool> || std::same_as<T, std::string>) {
    if (!(std::same_as<T, bool> ? json.is_boolean() : json.is_string())) return false;
    json.get_to(out);
  } else if constexpr (std::integral<T>) {
    const bool fits = json.is_number_unsigned()
                          ? std::in_range<T>(json.get<std::uint64_t>())
                          : json.is_number_integer() && std::in_range<T>(json.get<std::int64_t>());
    if (!fits) return false;
    json.get_to(out);
  } else if constexpr (std::same_as<T, double>) {
    if (!json.is_number()) return false;
    json.get_to(out);
  } else if constexpr (std::is_enum_v<T>) {
    auto number = std::to_underlying(out);
    if (!read_json(json, number, strictness)) return false;
    out = T{number};
  } else if constexpr (requires { T::parse(out.text()); }) {
    if (!json.is_string()) return false;
    auto parsed = T::parse(json.get_ref<const std::string&>());
    if (!parsed) return false;
    out = *std::move(parsed);
  } else if constexpr (requires { out.has_value(); }) {
    if (!json.is_null() && read_json(json, out.emplace(), strictness)) return true;
    out.reset();
    return json.is_null();
  } else if constexpr (requires { typename T::mapped_type; }) {
    if (!json.is_object()) return false;
    for (auto item = json.begin(); item != json.end(); ++item) {
      if (read_json(*item, out[item.key()], strictness)) continue;
      out.erase(item.key());
      if (strictness != Strictness::lenient) return false;
    }
  } else if constexpr (requires { out.emplace_back(); }) {
    if (!json.is_array()) return false;
    out.reserve(json.size());
    for (const Json& item : json) {
      if (read_json(item, out.emplace_back(), strictness)) continue;
      out.pop_back();
      if (strictness != Strictness::lenient) return false;
    }
  } else if constexpr (requires { std::tuple_size<T>::value; }) {
    // A later version may append items.
    if (!json.is_array() || json.size() < std::tuple_size_v<T>) return false;
    std::size_t next = 0;
    return std::apply([&](auto&... item) { return (read_json(json[next++], item, strictness) && ...); }, out);
  } else if constexpr (requires { for_items(out); }) {
    auto items = for_items(out);
    return read_json(json, items, strictness);
  } else {
    return read_fields(json, out, strictness).has_value();
  }
  return true;
}

template <class Struct>
std::string encode_fields(const Struct& value) {
  return format_json(json_of(value));
}

// Fails as read_fields() does.
template <class Struct>
Result<Struct> decode_fields(std::string_view text, Strictness strictness) {
  Struct value;
  HANSA_RETURN_IF_ERROR(read_fields(parse_json(text), value, strictness));
  return value;
}

}  // namespace hansa
