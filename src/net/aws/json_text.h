// Reads optional fields from the JSON responses of AWS services.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

namespace hansa::aws {

// Returns a member of `object`, or null if there is none or `object` is not an object.
inline const nlohmann::json& json_member(const nlohmann::json& object, const std::string& name) {
  static const nlohmann::json absent;
  const auto found = object.find(name);
  return found == object.end() ? absent : *found;
}

// Returns a member that is a string, and otherwise empty text.
inline std::string json_text(const nlohmann::json& object, const std::string& name) {
  const auto& member = json_member(object, name);
  return member.is_string() ? member.get<std::string>() : std::string();
}

}  // namespace hansa::aws
