#include "cluster/membership/own_record.h"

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
  HANSA_CO_CHECK(co_await catalog.submit(std::move(plan)));
  published_ = version;
  co_return Result<void>{};
}

}  // namespace hansa::cluster
