// Applies the rules of catalog/records/record_kinds.h: which records a backup has, and how a restore changes them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "extensions/backup/entry.h"

namespace hansa::backup {

// Returns true if a backup includes the record. That is also the case for a key that this version does not know.
bool is_backed_up(std::string_view key);
// Returns true if a restore writes the record itself, instead of omitting it or taking only its settings.
bool is_restored(std::string_view key);

struct RestoredRecord {
  std::optional<std::string> value = std::nullopt;  // Absent if the record is omitted.
  std::uint64_t earlier_rank = 0;  // The rank that it has from an earlier restore (catalog::restored_rank()).
  std::optional<std::uint64_t> replicas = std::nullopt;  // Set for a layout with a number of replicas.
};

// Returns the record as a restore writes it. Revisions mean nothing in the new store, so the order of pushes is kept as
// ranks: a push at revision R gets the rank `rank_base` + R. `rank_base` must be the highest `earlier_rank` of all
// records in the backup. Fails with ErrorCode::corrupt, or with ErrorCode::unsupported if the record has or announces a
// newer format.
Result<RestoredRecord> restored_record(const RecordEntry& record, std::uint64_t rank_base);

}  // namespace hansa::backup
