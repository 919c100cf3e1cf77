// Formats the number of replicas, the zones and the members' shares for `hansa cluster status`.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

namespace hansa::cli {

// Both functions take the status document (cluster/status/status.h).

// Returns the lines that state the number of replicas and the progress of rebalancing.
std::vector<std::string> placement_lines(const nlohmann::json& status);
// Returns a heading and one row for each member, or no rows if there are neither zones nor shares.
std::vector<std::vector<std::string>> placement_rows(const nlohmann::json& status);

}  // namespace hansa::cli
