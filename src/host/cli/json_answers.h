// What the commands share that exchange JSON with the running server.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"

namespace hansa::cli {

// Sends `request` to the admin socket in `root`, after the word `command`. The answer is an object.
Result<nlohmann::json> ask_in_json(const std::string& root, const std::string& command, const nlohmann::json& request);

using Columns = std::vector<std::pair<const char*, const char*>>;  // The heading and the JSON field of each.
// Prints a list of objects.
void print_table(const nlohmann::json& items, const Columns& columns);

}  // namespace hansa::cli
