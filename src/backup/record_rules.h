// Decides which records belong in a backup, and how a restore changes them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "backup/entry.h"
#include "base/result.h"

namespace hansa::backup {

// Returns false for the records that describe a deployment, work in progress, sessions or deleted content. Any other
// key belongs in a backup, including those that this version does not know.
bool is_backed_up(std::string_view key);

struct RestoredRecord {
  std::optional<std::string> value;  // Absent if the record is omitted.
  std::uint64_t earlier_rank = 0;    // The rank that it has from an earlier restore (catalog::restored_rank()).
};

// `rank_base` is the highest earlier rank of all records in the backup. Fails with ErrorCode::corrupt, or with
// ErrorCode::unsupported if the record has or announces a newer format.
Result<RestoredRecord> restored_record(const RecordEntry& record, std::uint64_t rank_base);

}  // namespace hansa::backup
