#include "cluster/membership/own_record.h"

#include "base/json.h"

namespace hansa::cluster {

void OwnRecord::update_settings(const std::map<std::string, std::string>& changes) {
  const auto before = record_.settings;
  for (const auto& [name, value] : changes) {
    if (value.empty()) {
      record_.settings.erase(name);
    } else {
      record_.settings[name] = value;
    }
  }
  if (record_.settings != before) ++version_;
}

io::Task<Result<void>> OwnRecord::publish_settings(catalog::Catalog& catalog, std::string id, meta::LeaseId lease) {
  const std::uint64_t version = version_;
  catalog::Planner plan = [id = std::move(id), record = record_, lease](const catalog::Planning& planning) {
    return plan_node_settings(planning, id, record, lease);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(plan)));
  published_ = version;
  co_return {};
}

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
