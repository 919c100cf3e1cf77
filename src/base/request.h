// A request of the admin API is one struct in the namespace hansa::requests, with a list of fields like that of an
// answer (base/answer.h). A route decodes it, a command fills it, and the OpenAPI file describes it.
//
//   void for_fields(Is<Rename> auto& self, auto field) {
//     field("name", self.name, {.format = FieldFormat::line});  // It is required.
//     field.sparse("dryRun", self.dry_run);                     // It may be absent, and is not sent if it is false.
//     field.sparse("owner", self.owner);                        // An optional tells "" from absent.
//     field.sparse("expiresAt", self.expires_at);               // An optional of an optional tells null from absent.
//     field.sparse("n", self.limit, 100U);                      // It has a default, which also initialises the member.
//   }
//
// A field that is not in the list is refused, because a misspelt "dryRun" would otherwise make a request do more than
// its sender meant. Rules that concern several fields are the handler's, which returns a field_error().
//
// All functions are pure.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/json_fields.h"

namespace hansa {

// Returns the error "FIELD: PROBLEM". Its detail "field" lets a form mark the input.
Error field_error(ErrorCode code, const std::string& field, const std::string& problem);
// The same with ErrorCode::invalid. `problem` continues the name, as in "must be source or target".
Error invalid_field(const std::string& field, const std::string& problem);

struct Decoding {
  std::string path = {};           // Names a nested object in errors, as in "members[2]".
  bool is_query = false;           // All values are strings, so "20" is also a number and "true" also a flag.
  bool ignores_unknown = false;    // For zot's routes.
  bool checks_only_types = false;  // For a command, which leaves the rules to the server.
  const Json* from_url = nullptr;  // The parameters of the URL's path. `object` must not have them.
};

// Fails with an invalid_field() for a field that is not in the list, or else for the first wrong one.
template <class Struct>
Result<void> decode_request(const Json& object, Struct& out, const Decoding& how = {});

namespace request_detail {

// `how.path` is the full name of the value.
Result<void> check_number(const Json& value, const FieldRules& rules, const Decoding& how);
Result<void> check_list(const Json& value, const FieldRules& rules, const Decoding& how);
Result<void> decode_string(const Json& sent, std::string& out, const FieldRules& rules, const Decoding& how);
Result<void> decode_strings(const Json& sent, std::vector<std::string>& out, const FieldRules& rules,
                            const Decoding& how);
Result<std::uint64_t> decode_page_size(const Json& sent, const FieldRules& rules, const Decoding& how);
Decoding of_item(Decoding list, std::size_t position);

template <class T>
Result<void> decode_value(const Json& sent, T& out, const FieldRules& rules, const Decoding& how) {
  if (sent.is_null() && (rules.nullable || OptionalField<T>)) {
    out = T{};
    return {};
  }
  if constexpr (OptionalField<T>) {
    return decode_value(sent, out.emplace(), rules, how);
  } else if constexpr (std::same_as<T, std::string>) {
    return decode_string(sent, out, rules, how);
  } else if constexpr (std::same_as<T, std::vector<std::string>>) {
    return decode_strings(sent, out, rules, how);
  } else if constexpr (std::integral<T>) {
    if (rules.format == FieldFormat::page_size) {
      HANSA_TRY(const std::uint64_t count, decode_page_size(sent, rules, how));
      out = static_cast<T>(count);
      return {};
    }
    const Json value = how.is_query && sent.is_string() ? parse_json(sent.get_ref<const std::string&>()) : sent;
    if (read_json(value, out, Strictness::complete)) return check_number(value, rules, how);
    return invalid_field(how.path, std::same_as<T, bool>       ? "must be true or false"
                                   : std::unsigned_integral<T> ? "must be a whole number that is not negative"
                                                               : "must be a whole number");
  } else if constexpr (ParsedField<T>) {
    if (!sent.is_string()) return invalid_field(how.path, "must be a string");
    auto parsed = T::parse(sent.get_ref<const std::string&>());
    if (!parsed) return invalid_field(how.path, parsed.error().message);
    out = *std::move(parsed);
    return {};
  } else if constexpr (!std::same_as<T, Json> && requires { out.emplace_back(); }) {
    HANSA_RETURN_IF_ERROR(check_list(sent, rules, how));
    out.resize(sent.size());
    for (std::size_t i = 0; i < out.size(); ++i) {
      HANSA_RETURN_IF_ERROR(decode_value(sent[i], out[i], no_field_rules, of_item(how, i)));
    }
    return {};
  } else if constexpr (std::same_as<T, Json> || std::same_as<T, double> || requires { typename T::mapped_type; }) {
    if (!read_json(sent, out, Strictness::complete)) return invalid_field(how.path, "has the wrong type");
    return {};
  } else {
    return decode_request(sent, out, how);
  }
}

// Decodes the fields of one object, and keeps the first error.
class ObjectDecoder {
 public:
  ObjectDecoder(const Json& object, const Decoding& how) : object_(object), how_(how) {}

  template <class T>
  void decode(const char* name, T& member, FieldPresence presence, const FieldRules& rules) {
    const Json* const sent = find(name, is_sparse(presence));
    if (sent == nullptr) return;
    if constexpr (OptionalField<T>) {
      if (is_sparse(presence)) return keep(decode_value(*sent, member.emplace(), rules, of_field(name)));
    }
    keep(decode_value(*sent, member, rules, of_field(name)));
  }
  Result<void> finish() const;

 private:
  const Json* find(const char* name, bool may_be_absent);
  Decoding of_field(std::string_view name) const;
  void keep(Result<void> decoded);

  const Json& object_;
  const Decoding& how_;
  std::vector<std::string> known_;
  Result<void> outcome_;
};

struct FieldDecoding {
  ObjectDecoder& decoder;

  void operator()(const char* name, auto& member, FieldPresence presence, const FieldRules& rules) const {
    decoder.decode(name, member, presence, rules);
  }
};

}  // namespace request_detail

template <class Struct>
Result<void> decode_request(const Json& object, Struct& out, const Decoding& how) {
  request_detail::ObjectDecoder decoder(object, how);
  visit_fields(out, request_detail::FieldDecoding{decoder});
  return decoder.finish();
}

}  // namespace hansa
