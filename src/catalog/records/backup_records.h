// What a backup or a restore keeps in the catalog (docs/design/backup.md). The conventions of records.h apply.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "catalog/query/snapshot.h"
#include "catalog/records/key_names.h"
#include "catalog/records/records.h"

namespace hansa::catalog {

// Each running backup leads a task whose name begins with this text.
inline constexpr std::string_view backup_task_prefix = "backup/";
// Returns true while a backup runs. A sweep must then keep the data of blobs that `view` shows as unreferenced.
Result<bool> backup_is_running(Snapshot& view);

inline constexpr std::string_view restore_key = key_name::restore;

// Exists from the first write of a restore to its last. No node serves a catalog that has it.
struct RestoreRecord : RecordBase {
  static const Codec<RestoreRecord> codec;
  std::string run;        // A random id of the command. A later command takes the record over.
  bool complete = false;  // All records are written, but they must still be copied to etcd.
};

// Returns the error for a catalog that has a RestoreRecord.
Error unfinished_restore();

// A restore cannot reproduce revisions. It records this revision as the push of all tags and manifests, so that they
// precede every later push. A rank (restored_rank()) preserves their order among themselves.
inline constexpr Revision restored_revision = 1;
// Returns 0 for a record without a rank. A higher rank means a later push.
std::uint64_t restored_rank(const RecordBase& record);
void set_restored_rank(RecordBase& record, std::uint64_t rank);

}  // namespace hansa::catalog
