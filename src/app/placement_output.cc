#include "app/placement_output.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <set>

#include "base/json.h"
#include "host/cli/command_parts.h"

namespace hansa::cli {
namespace {

// Returns 0 for a field that is absent or null.
std::uint64_t figure_at(const Json& json, const char* object, const char* name) {
  return json_number(json_member(json, object), name);
}

std::set<std::string> zones_of(const Json& status) {
  std::set<std::string> zones;
  for (const auto& member : status.value("members", Json::array())) zones.insert(member.value("zone", ""));
  zones.erase("");
  return zones;
}

std::string share_text(const Json& member) {
  if (!member.contains("share") || member["share"].is_null()) return "-";
  return format_size(figure_at(member, "share", "bytes")) + " in " +
         format_count(figure_at(member, "share", "blobs"), "blob", "blobs");
}

}  // namespace

std::vector<std::string> placement_lines(const Json& status) {
  const std::uint64_t replicas = figure_at(status, "layout", "replicas");
  if (replicas == 0) return {};
  const std::size_t zones = zones_of(status).size();
  std::vector<std::string> lines{fmt::format("replicas: {} of each blob", replicas)};
  if (zones > 0) lines.back() += ", in " + format_count(zones, "zone", "zones");
  std::uint64_t to_fetch = 0;
  std::uint64_t to_drop = 0;
  std::uint64_t seconds = 0;
  for (const auto& member : status.value("members", Json::array())) {
    to_fetch += figure_at(member, "repair", "pending_bytes");
    to_drop += figure_at(member, "repair", "surplus_bytes");
    seconds = std::max(seconds, figure_at(member, "repair", "seconds_left"));
  }
  if (to_fetch + to_drop == 0) return lines;
  lines.push_back("rebalancing: " + format_size(to_fetch) + " to fetch, " + format_size(to_drop) + " to drop");
  if (seconds > 0) lines.back() += ", about " + seconds_cell(seconds) + " left";
  return lines;
}

std::vector<std::vector<std::string>> placement_rows(const Json& status) {
  if (figure_at(status, "layout", "replicas") == 0 && zones_of(status).empty()) return {};
  std::vector<std::vector<std::string>> rows{{"MEMBER", "ZONE", "WEIGHT", "SHARE", "TO DROP"}};
  for (const auto& member : status.value("members", Json::array())) {
    const std::string zone = member.value("zone", "");
    const std::uint64_t surplus = figure_at(member, "repair", "surplus_bytes");
    rows.push_back({member.value("name", "-"), zone.empty() ? "-" : zone, std::to_string(member.value("weight", 0)),
                    share_text(member), surplus == 0 ? "-" : format_size(surplus)});
  }
  return rows;
}

}  // namespace hansa::cli
