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

// The blobs that the view does not show, by the key of the manifest that needs them. A large manifest keeps its
// references in its body (H15). Until the view has loaded them, it knows only those of its blobs that have a link.
using UnlinkedBlobs = std::map<std::string, std::vector<BlobEntry>>;

// Writes all entries except the Contents, which it returns. Blocks. Fails with ErrorCode::cancelled soon after
// `cancelled` is set.
Result<Contents> write_snapshot(catalog::Snapshot& view, const UnlinkedBlobs& unlinked, io::File& file,
                                const std::atomic<bool>& cancelled);

}  // namespace hansa::backup
