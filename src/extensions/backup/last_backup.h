// The record of the newest complete backup, from which the status and the metrics take its age.
//
// The functions fail like the catalog's reads and commits. Thread safety: they may be called from any executor.
#pragma once

#include <cstdint>
#include <optional>

#include "catalog/catalog.h"
#include "catalog/records/records.h"

namespace hansa::backup {

struct LastBackup : catalog::RecordBase {
  static const catalog::Codec<LastBackup> codec;
  std::int64_t created_ms = 0;   // The Unix time of its snapshot.
  std::uint64_t generation = 0;  // Its number in its destination.
};

Result<std::optional<LastBackup>> find_last_backup(catalog::Snapshot& view);
// Replaces the record, also if that has a later time, which a wrong clock may have given it.
io::Task<Result<void>> record_backup(catalog::Catalog& catalog, LastBackup backup);

}  // namespace hansa::backup
