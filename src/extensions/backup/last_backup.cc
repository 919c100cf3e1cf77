#include "extensions/backup/last_backup.h"

#include <utility>

#include "catalog/plan/record_writes.h"
#include "catalog/records/key_names.h"
#include "catalog/records/record_json.h"

namespace hansa::backup {

void for_fields(Is<LastBackup> auto& record, auto field) {
  field("created_ms", record.created_ms);
  field("generation", record.generation);
}

constinit const catalog::Codec<LastBackup> LastBackup::codec = catalog::json::codec<LastBackup>("last backup");

Result<std::optional<LastBackup>> find_last_backup(catalog::Snapshot& view) {
  return catalog::find_record<LastBackup>(view, catalog::key_name::last_backup);
}

io::Task<Result<void>> record_backup(catalog::Catalog& catalog, LastBackup backup) {
  catalog::Planner planner = [&backup](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(const catalog::Revision mod, planning.view.mod_of(catalog::key_name::last_backup));
    return catalog::plan_replace(planning, catalog::key_name::last_backup, mod, backup);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(planner)));
  co_return {};
}

}  // namespace hansa::backup
