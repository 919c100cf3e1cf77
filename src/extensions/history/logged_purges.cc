#include "extensions/history/logged_purges.h"

#include "catalog/query/history.h"
#include "catalog/query/record_reads.h"
#include "catalog/records/activity_records.h"

namespace hansa::history {

Result<std::set<oci::Digest>> logged_purges(catalog::Snapshot& view, const oci::RepositoryName& name) {
  std::set<oci::Digest> digests;
  const auto examine = [&](const catalog::EntryRow& row) -> Result<bool> {
    if (row.action != purge_action || row.scope != name.text()) return true;
    HANSA_TRY(const auto entry, catalog::find_record<catalog::ActivityRecord>(view, row.key));
    // A purge of the whole repository names no digest. It only frees space.
    if (const auto digest = oci::Digest::parse(entry ? entry->object : "")) digests.insert(*digest);
    return true;
  };
  HANSA_RETURN_IF_ERROR(catalog::History(view).visit_oldest(catalog::EntryKind::administrative, examine));
  return digests;
}

}  // namespace hansa::history
