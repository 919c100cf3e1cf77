#include "registry/maintenance/retention/retention_waits.h"

#include <fmt/core.h>

#include "catalog/plan/record_writes.h"
#include "catalog/records/key_names.h"

namespace hansa::maintenance {

io::Task<Result<void>> record_retention_wait(catalog::Catalog& catalog, oci::RepositoryName name, bool waits) {
  const std::string key = catalog::key_name::retention_wait + name.text();
  HANSA_CO_TRY(const bool is_recorded, catalog.read(catalog::has_record, key));
  if (is_recorded == waits) co_return {};
  const auto plan = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(const catalog::Revision mod, planning.view.mod_of(key));
    meta::Commit commit = catalog::empty_commit(planning);
    if (waits && mod == 0) catalog::replace_record(commit, key, mod, catalog::Marker{});
    if (!waits && mod != 0) catalog::erase_record(commit, key, mod);
    return catalog::plan_of(std::move(commit));
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(plan));
  co_return {};
}

Result<std::vector<std::string>> describe_retention_waits(catalog::Snapshot& view, const std::string& prefix) {
  const std::string all = catalog::key_name::retention_wait;
  HANSA_TRY(const auto rows, view.range(all + prefix, {}, max_reported_waits + 1));
  std::vector<std::string> lines;
  for (const meta::KeyValue& row : rows) {
    lines.push_back(fmt::format(
        "retention waits in {0}, because the order of its pushes is a guess; see `hansa repositories order {0}`",
        row.key.substr(all.size())));
  }
  if (lines.size() > max_reported_waits) lines.back() = "retention waits in further repositories";
  return lines;
}

}  // namespace hansa::maintenance
