#include "base/json.h"

namespace hansa {

Json parse_json(std::string_view text) {
  return Json::parse(text, nullptr, /*allow_exceptions=*/false);
}

std::string format_json(const Json& value) {
  return value.dump(-1, ' ', false, Json::error_handler_t::replace);
}

std::string format_json_file(const Json& value) {
  return value.dump(1, ' ', false, Json::error_handler_t::replace) + "\n";
}

const Json& json_member(const Json& object, std::string_view name) {
  static const Json absent;
  const auto found = object.find(name);
  return found == object.end() ? absent : *found;
}

std::optional<std::string> find_json_string(const Json& object, std::string_view name) {
  const Json& value = json_member(object, name);
  return value.is_string() ? std::optional(value.get<std::string>()) : std::nullopt;
}

std::optional<std::uint64_t> find_json_number(const Json& object, std::string_view name) {
  const Json& value = json_member(object, name);
  return value.is_number_unsigned() ? std::optional(value.get<std::uint64_t>()) : std::nullopt;
}

std::string json_string(const Json& object, std::string_view name) {
  return find_json_string(object, name).value_or("");
}

std::uint64_t json_number(const Json& object, std::string_view name) {
  return find_json_number(object, name).value_or(0);
}

bool json_flag(const Json& object, std::string_view name) {
  return json_member(object, name) == true;
}

std::string json_text(const Json& object, std::string_view name) {
  const Json& value = json_member(object, name);
  return value.is_number_integer() ? value.dump() : json_string(object, name);
}

std::vector<std::string> json_strings(const Json& object, std::string_view name) {
  std::vector<std::string> strings;
  for (const Json& item : json_member(object, name)) {
    if (item.is_string()) strings.push_back(item.get<std::string>());
  }
  return strings;
}

}  // namespace hansa
