// Accessors for the fields of JSON messages between members. A field of the wrong type is treated as absent. `json`
// must be an object.
#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

namespace hansa::cluster {

inline std::optional<std::string> text_in(const nlohmann::json& json, const char* name) {
  const auto field = json.find(name);
  if (field == json.end() || !field->is_string()) return std::nullopt;
  return field->get<std::string>();
}

inline std::optional<std::uint64_t> number_in(const nlohmann::json& json, const char* name) {
  const auto field = json.find(name);
  if (field == json.end() || !field->is_number_unsigned()) return std::nullopt;
  return field->get<std::uint64_t>();
}

// Returns false if the field is absent.
inline bool flag_in(const nlohmann::json& json, const char* name) {
  const auto field = json.find(name);
  return field != json.end() && field->is_boolean() && field->get<bool>();
}

}  // namespace hansa::cluster
