#include "catalog/records/push_order.h"

#include <algorithm>

#include "base/json.h"
#include "catalog/records/key_names.h"

namespace hansa::catalog {
namespace {

constexpr const char* history_restore_field = "restored";
constexpr const char* push_time_field = "origin";
constexpr const char* basis_field = "basis";

PushTime stored_push_time(const RecordBase& record, std::int64_t arrival_ms) {
  if (record.extra.empty()) return {.wall_ms = arrival_ms};
  const Json extra = parse_json(record.extra);
  const PushTime time{static_cast<std::int64_t>(json_number(extra, push_time_field)),
                      static_cast<PushTime::Basis>(json_number(extra, basis_field))};
  return time == PushTime{} ? PushTime{.wall_ms = arrival_ms} : time;
}

// Converts the orders in one record.
class Ranker {
 public:
  explicit Ranker(std::uint64_t base) : base_(base) {}

  PushOrder convert(PushOrder order) {
    earlier_ = std::max(earlier_, order.rank);
    return order.revision == restored_revision ? order : PushOrder{restored_revision, base_ + order.revision};
  }
  // A referrer is never ranked, and must not seem to precede the deletion of its subject.
  void convert(ManifestRecord& record, Revision mod) {
    set_push_order(record, record.owning_subject() ? PushOrder{} : convert(push_order_of(record, mod)));
  }
  std::optional<RankedRecord> finish(const auto& record) const { return RankedRecord{encode(record), earlier_}; }

 private:
  const std::uint64_t base_;
  std::uint64_t earlier_ = 0;
};

}  // namespace

void set_history_restore_revision(RecordBase& record, Revision revision) {
  Json extra = record.extra.empty() ? Json::object() : parse_json(record.extra);
  extra[history_restore_field] = revision;
  record.extra = format_json(extra);
}

Revision history_restore_revision(const RecordBase& record) {
  return record.extra.empty() ? 0 : json_number(parse_json(record.extra), history_restore_field);
}

PushTime push_time_of(const TagRecord& record) {
  return stored_push_time(record, record.pushed_ms);
}

PushTime push_time_of(const ManifestRecord& record) {
  return stored_push_time(record, record.pushed_ms);
}

void set_push_time(RecordBase& record, PushTime time) {
  Json extra = record.extra.empty() ? Json::object() : parse_json(record.extra);
  extra[push_time_field] = time.wall_ms;
  extra[basis_field] = static_cast<unsigned>(time.basis);
  record.extra = format_json(extra);
}

Result<std::optional<RankedRecord>> with_ranks(std::string_view key, std::string_view value, Revision mod,
                                               std::uint64_t rank_base) {
  Ranker ranker(rank_base);
  const KeyKind kind = split_key(key).kind;
  if (kind == KeyKind::tag || key.starts_with(key_name::expired_tag)) {
    HANSA_TRY(TagRecord tag, decode<TagRecord>(value));
    set_push_order(tag, ranker.convert(push_order_of(tag, mod)));
    if (history_restore_revision(tag) != 0) set_history_restore_revision(tag, 0);
    return ranker.finish(tag);
  }
  if (kind == KeyKind::manifest) {
    HANSA_TRY(ManifestRecord manifest, decode<ManifestRecord>(value));
    ranker.convert(manifest, mod);
    return ranker.finish(manifest);
  }
  if (kind == KeyKind::tombstone) {
    HANSA_TRY(ManifestTombstone tombstone, decode<ManifestTombstone>(value));
    ranker.convert(tombstone.manifest, tombstone.deleted_at(mod));
    tombstone.deleted_mod = 0;
    return ranker.finish(tombstone);
  }
  if (!key.starts_with(activity_prefix)) return std::optional<RankedRecord>();
  ActivityRecord entry = decode<ActivityRecord>(value).value_or(ActivityRecord{});
  bool has_orders = false;
  for (TagChange& change : entry.changes) {
    for (PushOrder& order : change.pushed) order = ranker.convert(order);
    has_orders = has_orders || !change.pushed.empty();
  }
  return has_orders ? ranker.finish(entry) : std::nullopt;
}

}  // namespace hansa::catalog
