#include "catalog/records/backup_records.h"

#include "catalog/records/record_json.h"

namespace hansa::catalog {
namespace {

constexpr const char* rank_field = "rank";

}  // namespace

Result<bool> backup_is_running(Snapshot& view) {
  return has_records(view, keys::task(backup_task_prefix));
}

void for_fields(Is<RestoreRecord> auto& record, auto field) {
  field("run", record.run);
  field("complete", record.complete);
}

constinit const Codec<RestoreRecord> RestoreRecord::codec = json::codec<RestoreRecord>("restore");

Error unfinished_restore() {
  return make_error(ErrorCode::precondition,
                    "a restore into this registry has not finished; wait for it, or run `hansa restore` again");
}

// Few records have a rank and only retention reads it, so it stays among the fields that the decoders do not interpret.
std::uint64_t restored_rank(const RecordBase& record) {
  return record.extra.empty() ? 0 : json_number(parse_json(record.extra), rank_field);
}

void set_restored_rank(RecordBase& record, std::uint64_t rank) {
  Json extra = record.extra.empty() ? Json::object() : parse_json(record.extra);
  extra[rank_field] = rank;
  record.extra = format_json(extra);
}

}  // namespace hansa::catalog
