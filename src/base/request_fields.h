// RequestFields reads the body or the query of an API request. It keeps the first error, so that a parser reads all its
// fields and checks once:
//
//   const auto repository = fields.required<oci::RepositoryName>("repository");
//   const bool dry_run = fields.flag("dryRun");
//   HANSA_RETURN_IF_ERROR(fields.finish());
//
// finish() refuses every field that was not read, because a misspelt "dryRun" would otherwise make a request do more
// than its sender meant. So read each field unconditionally, and act on no value before finish() has succeeded.
//
// Thread safety: an object belongs to one task.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/request.h"

namespace hansa {

class RequestFields {
 public:
  // Reads `object`, which must outlive the reader. `path` names a nested object in errors, as in "members[2]".
  explicit RequestFields(const Json& object, std::string path = {});
  explicit RequestFields(Json&&, std::string = {}) = delete;
  // Reads an object of strings, in which "20" is also a number and "true" also a flag.
  static RequestFields of_query(const Json& object);

  // Returns nullopt if the field is absent or wrong. T is any type of base/json_fields.h, such as bool, an integer,
  // std::string, std::vector<std::string> or oci::Digest. Null is wrong unless T is an optional or Json.
  template <class T>
  std::optional<T> optional(std::string_view name);
  // Returns T() if the field is absent or wrong.
  template <class T>
  T required(std::string_view name) {
    require(name);
    return optional<T>(name).value_or(T());
  }
  bool flag(std::string_view name) { return optional<bool>(name).value_or(false); }
  // Returns text without control characters other than newline and tab, since commands print it. Null counts as "".
  std::optional<std::string> text(std::string_view name, std::size_t max_bytes = max_field_bytes);
  // Returns one line of such text, which must not be empty, or "" if the field is absent.
  std::string word(std::string_view name, std::size_t max_bytes = max_field_bytes);
  // Returns the positive number "n", lowered to `most`, or `usual` if it is absent.
  std::size_t page_size(std::size_t usual, std::size_t most);
  // Returns a list. If the field is absent, null or wrong, the result has no items.
  const Json& list(std::string_view name, std::size_t max_items);
  // Returns the field unchecked, or null if it is absent.
  const Json& value(std::string_view name);

  // These two do not count as reading a field.
  bool has(std::string_view name) const { return object_->contains(name); }
  const Json& json() const { return *object_; }

  // Records an error if the field is absent.
  void require(std::string_view name);
  // Records an error for a rule of the caller. `problem` continues the name, as in "must be source or target".
  void refuse(std::string_view name, const std::string& problem);
  // Fails with a field_error() of ErrorCode::invalid for a field that was not read, or else for the first error.
  Result<void> finish() const;

 private:
  Error error_of(std::string_view name, const std::string& problem) const;

  const Json* object_;
  std::string path_;
  bool is_query_ = false;
  std::vector<std::string> known_;
  std::optional<Error> error_;
};

template <class T>
std::optional<T> RequestFields::optional(std::string_view name) {
  const Json& sent = value(name);
  if (!has(name)) return std::nullopt;
  if constexpr (requires { T::parse(std::string()); } && !std::same_as<T, Json>) {
    auto parsed = T::parse(json_string(*object_, name));
    if (parsed && sent.is_string()) return *std::move(parsed);
    refuse(name, sent.is_string() ? parsed.error().message : "must be a string");
  } else {
    T out{};
    const bool is_spelt = is_query_ && std::integral<T>;
    if (read_json(is_spelt ? parse_json(json_string(*object_, name)) : sent, out, Strictness::complete)) return out;
    refuse(name, std::same_as<T, bool>                       ? "must be true or false"
                 : std::unsigned_integral<T>                 ? "must be a whole number that is not negative"
                 : std::integral<T>                          ? "must be a whole number"
                 : std::same_as<T, std::string>              ? "must be a string"
                 : std::same_as<T, std::vector<std::string>> ? "must be a list of strings"
                                                             : "has the wrong type");
  }
  return std::nullopt;
}

}  // namespace hansa
