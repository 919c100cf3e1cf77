// The JSON form of a round, which the status and the stored record share. Private to the module.
#pragma once

#include <nlohmann/json.hpp>
#include <optional>
#include <string>

#include "extensions/mirror/periodic/report.h"

namespace hansa::mirror::periodic {

using Json = nlohmann::json;

Json round_to_json(const std::optional<RoundSummary>& round);
std::optional<RoundSummary> round_from_json(const Json& json);  // Throws Json::exception.

// Replaces invalid UTF-8, which an upstream's error message may contain.
inline std::string json_line(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

}  // namespace hansa::mirror::periodic
