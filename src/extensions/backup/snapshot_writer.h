// Writes the entries of a catalog's snapshot to a file.
#pragma once

#include <atomic>
#include <map>
#include <string>
#include <vector>

#include "base/io/disk.h"
#include "catalog/query/snapshot.h"
#include "extensions/backup/entry.h"

namespace hansa::backup {

// The blobs without a link that unloaded manifests reference (H15), by the key of the manifest's record.
using UnlinkedBlobs = std::map<std::string, std::vector<BlobEntry>>;

// Writes all entries except the Contents, which it returns. Blocks. Fails with ErrorCode::cancelled soon after
// `cancelled` is set.
Result<Contents> write_snapshot(catalog::Snapshot& view, const UnlinkedBlobs& unlinked, io::File& file,
                                const std::atomic<bool>& cancelled);

}  // namespace hansa::backup
