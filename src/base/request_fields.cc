#include "base/request_fields.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/strings.h"

namespace hansa {

RequestFields::RequestFields(const Json& object, std::string path) : object_(&object), path_(std::move(path)) {}

RequestFields RequestFields::of_query(const Json& object) {
  RequestFields fields(object);
  fields.is_query_ = true;
  return fields;
}

const Json& RequestFields::value(std::string_view name) {
  if (std::ranges::count(known_, name) == 0) known_.emplace_back(name);
  return json_member(*object_, name);
}

std::optional<std::string> RequestFields::text(std::string_view name, std::size_t max_bytes) {
  if (value(name).is_null() && has(name)) return "";
  auto sent = optional<std::string>(name);
  if (!sent) return sent;
  const auto is_control = [](unsigned char c) { return (c < ' ' && c != '\n' && c != '\t') || c == 0x7F; };
  if (sent->size() > max_bytes) refuse(name, fmt::format("must not be longer than {} bytes", max_bytes));
  if (std::ranges::any_of(*sent, is_control)) refuse(name, "must not contain control characters");
  return sent;
}

std::string RequestFields::word(std::string_view name, std::size_t max_bytes) {
  const auto sent = text(name, max_bytes);
  if (sent == "") refuse(name, "must not be empty");
  if (sent && sent->find_first_of("\n\t") != std::string::npos) refuse(name, "must be one line");
  return sent.value_or("");
}

std::size_t RequestFields::page_size(std::size_t usual, std::size_t most) {
  if (value("n").is_null()) return usual;
  const std::size_t count = strings::parse_number<std::size_t>(json_text(*object_, "n")).value_or(0);
  if (count == 0) refuse("n", "must be a positive number");
  return std::min(count, most);
}

const Json& RequestFields::list(std::string_view name, std::size_t max_items) {
  static const Json no_items = Json::array();
  const Json& sent = value(name);
  if (sent.is_array() && sent.size() <= max_items) return sent;
  if (!sent.is_null()) refuse(name, fmt::format("must be a list of at most {} items", max_items));
  return no_items;
}

void RequestFields::require(std::string_view name) {
  if (!has(name)) refuse(name, "is required");
}

void RequestFields::refuse(std::string_view name, const std::string& problem) {
  if (!error_) error_ = error_of(name, problem);
}

Error RequestFields::error_of(std::string_view name, const std::string& problem) const {
  constexpr std::size_t max_quoted_name = 128;
  std::string field = path_;
  strings::append_item(field, ".", name.substr(0, max_quoted_name));
  return field_error(ErrorCode::invalid, field, problem);
}

Result<void> RequestFields::finish() const {
  if (!object_->is_object()) {
    return field_error(ErrorCode::invalid, path_.empty() ? "body" : path_, "must be a JSON object");
  }
  for (const auto& field : object_->items()) {
    if (std::ranges::count(known_, field.key()) > 0) continue;
    std::string names;
    for (const std::string& name : known_) strings::append_item(names, ", ", name);
    return error_of(field.key(), names.empty() ? "is unknown" : "is unknown; the fields are " + names);
  }
  if (error_) return *error_;
  return {};
}

}  // namespace hansa
