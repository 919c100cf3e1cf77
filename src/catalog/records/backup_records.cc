#include "catalog/records/backup_records.h"

#include "catalog/records/record_json.h"

namespace hansa::catalog {
namespace {

constexpr const char* rank_field = "rank";

}  // namespace

Result<bool> backup_is_running(Snapshot& view) {
  HANSA_TRY(const auto tasks, view.range(keys::task(backup_task_prefix), "", 1));
  return !tasks.empty();
}

std::string encode(const RestoreRecord& record) {
  json::Json out = json::begin(record);
  out["run"] = record.run;
  out["complete"] = record.complete;
  return json::text_of(out);
}

Result<RestoreRecord> decode_restore(std::string_view value) {
  const auto read = [](json::Fields& fields, RestoreRecord& record) -> Result<void> {
    fields.take("run", record.run);
    fields.take("complete", record.complete);
    return {};
  };
  return json::decoded<RestoreRecord>("restore", value, read);
}

Error unfinished_restore() {
  return make_error(ErrorCode::precondition,
                    "a restore into this registry has not finished; wait for it, or run `hansa restore` again");
}

// Few records have a rank and only retention reads it, so it stays among the fields that the decoders do not interpret.
std::uint64_t restored_rank(const RecordBase& record) {
  if (record.extra.empty()) return 0;
  const json::Json extra = json::Json::parse(record.extra, nullptr, false);
  const auto rank = extra.find(rank_field);
  return rank != extra.end() && rank->is_number_unsigned() ? rank->get<std::uint64_t>() : 0;
}

void set_restored_rank(RecordBase& record, std::uint64_t rank) {
  json::Json extra = record.extra.empty() ? json::Json::object() : json::Json::parse(record.extra, nullptr, false);
  extra[rank_field] = rank;
  record.extra = json::text_of(extra);
}

}  // namespace hansa::catalog
