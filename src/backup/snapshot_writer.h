// Writes the entries of a catalog's snapshot to a file.
#pragma once

#include <atomic>

#include "backup/entry.h"
#include "catalog/query/snapshot.h"
#include "io/disk.h"

namespace hansa::backup {

// Writes all entries except the Contents, which it returns. Blocks. Fails with ErrorCode::cancelled soon after
// `cancelled` is set.
Result<Contents> write_snapshot(catalog::Snapshot& view, io::File& file, const std::atomic<bool>& cancelled);

}  // namespace hansa::backup
