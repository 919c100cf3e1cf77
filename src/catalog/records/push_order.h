// The place of a tag or a manifest in the order of pushes, by which retention ranks it and tells its age. A record
// keeps its place when it is restored from the history, from a backup or by `hansa gc --undo` (ADR 65).
//
// Thread safety: the functions are pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "catalog/records/activity_records.h"
#include "catalog/records/backup_records.h"

namespace hansa::catalog {

// `Record` is TagRecord or ManifestRecord, and `mod` is the revision of its last write.
template <class Record>
PushOrder push_order_of(const Record& record, Revision mod) {
  return {record.pushed_at(mod), restored_rank(record)};
}
template <class Record>
void set_push_order(Record& record, PushOrder order) {
  record.pushed_mod = order.revision;
  if (order.rank != 0) set_restored_rank(record, order.rank);
}

// A tag that a user restores from the history is an old push for retention, but a new change for replication. These
// store and return a revision that stands for that change. It is 0 for any other record.
void set_history_restore_revision(RecordBase& record, Revision revision);
Revision history_restore_revision(const RecordBase& record);

// A record's `pushed_ms` is the time of its arrival. That is also the time of its push, unless another one was set.
PushTime push_time_of(const TagRecord& record);
PushTime push_time_of(const ManifestRecord& record);
void set_push_time(RecordBase& record, PushTime time);

struct RankedRecord {
  std::string value;
  std::uint64_t earlier_rank = 0;  // The highest rank that it had before.
};
// Prepares a record for another metadata store, where its revisions mean nothing. A push at revision R gets
// restored_revision and the rank `rank_base` + R. `rank_base` must be the highest earlier rank of all records. Returns
// nullopt for a record that says nothing about the order. Fails like the decoders.
Result<std::optional<RankedRecord>> with_ranks(std::string_view key, std::string_view value, Revision mod,
                                               std::uint64_t rank_base);

}  // namespace hansa::catalog
