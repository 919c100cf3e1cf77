#include "cluster/membership/alive_hints.h"

#include "base/json.h"

namespace hansa::cluster {

void set_hints(catalog::AliveRecord& record, AliveHints hints) {
  Json json = Json::object();
  if (hints.scanning) json["scanning"] = true;
  if (hints.reaches_peers) json["reaches_peers"] = true;
  record.extra = json.empty() ? std::string() : json.dump();
}

Result<AliveHints> read_hints(catalog::Snapshot& view, const std::string& id) {
  HANSA_TRY(const auto alive, view.alive(id));
  if (!alive) return AliveHints();
  const auto json = parse_json(alive->record.extra);
  return AliveHints{.scanning = json_flag(json, "scanning"), .reaches_peers = json_flag(json, "reaches_peers")};
}

}  // namespace hansa::cluster
