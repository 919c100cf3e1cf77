#include "cluster/membership/alive_hints.h"

#include <nlohmann/json.hpp>

#include "cluster/json_fields.h"

namespace hansa::cluster {

void set_hints(catalog::AliveRecord& record, AliveHints hints) {
  nlohmann::json json = nlohmann::json::object();
  if (hints.scanning) json["scanning"] = true;
  if (hints.reaches_peers) json["reaches_peers"] = true;
  record.extra = json.empty() ? std::string() : json.dump();
}

Result<AliveHints> read_hints(catalog::Snapshot& view, const std::string& id) {
  HANSA_TRY(const auto alive, view.alive(id));
  if (!alive) return AliveHints();
  const auto json = nlohmann::json::parse(alive->record.extra, nullptr, false);
  if (!json.is_object()) return AliveHints();
  return AliveHints{.scanning = flag_in(json, "scanning"), .reaches_peers = flag_in(json, "reaches_peers")};
}

}  // namespace hansa::cluster
