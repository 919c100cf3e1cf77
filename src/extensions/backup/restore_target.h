// Decides whether a registry may receive a generation (ADR 120). It must be empty, or hold an unfinished restore, or
// hold only what a restore has written. In the last case the new restore is a *top-up*.
//
// Thread safety: the functions keep no state.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "catalog/catalog.h"
#include "catalog/records/key_names.h"
#include "extensions/backup/destination.h"

namespace hansa::backup {

inline constexpr std::string_view restored_from_key = catalog::key_name::restored_from;

// Describes the last finished restore.
struct RestoredFrom : catalog::RecordBase {
  static const catalog::Codec<RestoredFrom> codec;
  std::string registry;  // This and the next two fields are those of the Generation.
  std::string created;
  std::uint64_t generation = 0;
  std::uint64_t records = 0;  // The number of records for which is_restored() is true.
  bool has_run = false;       // A server has started on the registry since, so no top-up is possible.
};

// Returns the record for a registry into which `generation` has just been written. Reads all records.
Result<RestoredFrom> describe_restore(catalog::Snapshot& view, const Generation& generation);

// Fails with ErrorCode::wrong_state if `next` is of another registry than `last`, or is older.
Result<void> check_top_up(const RestoredFrom& last, const Generation& next);

enum class TargetState : std::uint8_t { empty, unfinished, restored };

// Fails with ErrorCode::wrong_state if the registry may not receive `generation`, and with ErrorCode::conflict while a
// node is registered on its bucket. Reads all records.
Result<TargetState> check_target(catalog::Snapshot& view, const Generation& generation, bool on_bucket);

// Sets RestoredFrom::has_run, if the local view has that record. A server calls this as it starts.
io::Task<Result<void>> end_top_ups(catalog::Catalog& catalog);

}  // namespace hansa::backup
