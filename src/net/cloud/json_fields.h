// Reads JSON of an unknown shape without exceptions.
#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

namespace hansa::cloud {

// Returns a value that has no members if `text` is not JSON.
inline nlohmann::json parse_json(std::string_view text) {
  return nlohmann::json::parse(text, nullptr, false);
}

// Returns a member of an object, or null. The result points into `object`.
inline const nlohmann::json& json_member(const nlohmann::json& object, const std::string& name) {
  static const nlohmann::json absent;
  const auto found = object.find(name);
  return found == object.end() ? absent : *found;
}

// Returns a string or an integer member as text, because providers write numbers in both forms. Returns empty text for
// any other member.
inline std::string json_text(const nlohmann::json& object, const std::string& name) {
  const nlohmann::json& value = json_member(object, name);
  if (value.is_number_integer()) return value.dump();
  return value.is_string() ? value.get<std::string>() : std::string();
}

// Serializes `value`, replacing invalid UTF-8.
inline std::string format_json(const nlohmann::json& value) {
  return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace hansa::cloud
