#include "extensions/backup/restore_target.h"

#include <fmt/core.h>

#include <tuple>
#include <utility>

#include "catalog/plan/plan_parts.h"
#include "catalog/records/backup_records.h"
#include "catalog/records/record_json.h"
#include "extensions/backup/record_rules.h"

namespace hansa::backup {
namespace {

struct RestoredCount {
  std::uint64_t records = 0;
  std::string newer_key;  // If it is set, the count ended at this record.
};

// Counts the records of the kinds that a restore writes, until it meets one that was written after `revision`.
Result<RestoredCount> count_restored(catalog::Snapshot& view, meta::Revision revision) {
  RestoredCount count;
  for (catalog::RecordScan pages(""); !pages.done();) {
    HANSA_TRY(const auto page, pages.next(view));
    for (const meta::KeyValue& record : page) {
      if (!is_restored(record.key)) continue;
      if (record.mod > revision) return RestoredCount{count.records, record.key};
      ++count.records;
    }
  }
  return count;
}

// Returns the last restore if a top-up may still follow it, and otherwise a default record at revision 0.
Result<catalog::Stored<RestoredFrom>> read_open_restore(catalog::Snapshot& view) {
  HANSA_TRY(auto last, catalog::find_or_default<RestoredFrom>(view, restored_from_key));
  return last.record.has_run ? catalog::Stored<RestoredFrom>{} : std::move(last);
}

// Commands such as `hansa users` and `hansa import` change a registry without a server. A top-up would undo that.
Result<void> check_only_restored(catalog::Snapshot& view, const catalog::Stored<RestoredFrom>& last, bool on_bucket) {
  HANSA_TRY(const RestoredCount count, count_restored(view, last.mod));
  if (count.newer_key.empty() && count.records == last.record.records) return {};
  return make_error(ErrorCode::wrong_state,
                    fmt::format("nothing was restored, because the registry is not empty and {} ({}); restore into a "
                                "new {}",
                                last.mod == 0 ? "has run" : "was changed after its restore",
                                count.newer_key.empty() ? "records were removed" : "see the record " + count.newer_key,
                                on_bucket ? "storageDriver.rootdirectory" : "storage.rootDirectory"));
}

}  // namespace

void for_fields(Is<RestoredFrom> auto& record, auto field) {
  field("registry", record.registry);
  field("created", record.created);
  field("generation", record.generation);
  field("records", record.records);
  field.sparse("hasRun", record.has_run);
}

constinit const catalog::Codec<RestoredFrom> RestoredFrom::codec = catalog::json::codec<RestoredFrom>("last restore");

Result<RestoredFrom> describe_restore(catalog::Snapshot& view, const Generation& generation) {
  HANSA_TRY(const RestoredCount count, count_restored(view, view.revision()));
  RestoredFrom record;
  record.registry = generation.registry;
  record.created = generation.created;
  record.generation = generation.number;
  record.records = count.records;
  return record;
}

// The time decides first, because each destination has its own numbers, and a backup from a view can be old.
Result<void> check_top_up(const RestoredFrom& last, const Generation& next) {
  const bool is_foreign = next.registry != last.registry;
  if (!is_foreign && std::tie(next.created, next.number) >= std::tie(last.created, last.generation)) return {};
  return make_error(ErrorCode::wrong_state,
                    fmt::format("nothing was restored, because this registry holds generation {} of {}, and generation "
                                "{} of {} is {}. Use a later backup of the same registry, or restore into an empty one",
                                last.generation, last.created, next.number, next.created,
                                is_foreign ? "a backup of another registry" : "older"));
}

Result<TargetState> check_target(catalog::Snapshot& view, const Generation& generation, bool on_bucket) {
  HANSA_TRY(const bool is_unfinished, catalog::has_record(view, catalog::restore_key));
  HANSA_TRY(const auto last, read_open_restore(view));
  if (!is_unfinished) HANSA_RETURN_IF_ERROR(check_only_restored(view, last, on_bucket));
  if (last.mod != 0) HANSA_RETURN_IF_ERROR(check_top_up(last.record, generation));
  HANSA_TRY(const auto nodes, view.nodes());
  if (on_bucket && !nodes.empty()) {
    return make_error(ErrorCode::conflict, "the node at " + nodes.front().record.addresses.peer +
                                               " uses this bucket; stop all nodes for the restore");
  }
  if (is_unfinished) return TargetState::unfinished;
  return last.mod == 0 ? TargetState::empty : TargetState::restored;
}

io::Task<Result<void>> end_top_ups(catalog::Catalog& catalog) {
  HANSA_CO_TRY(const auto known, catalog.read(read_open_restore));
  if (known.mod == 0) co_return {};
  catalog::Planner plan = [](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(auto last, read_open_restore(planning.view));
    if (last.mod == 0) return catalog::Plan{};
    last.record.has_run = true;
    catalog::Draft draft(planning.operation);
    draft.replace(std::string(restored_from_key), last.mod, last.record);
    return std::move(draft).plan();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(plan)));
  co_return {};
}

}  // namespace hansa::backup
