// Removes the original OCI layouts from a data directory after an import (see import.h). The originals are hard links
// to the registry's blobs, so deleting an image frees no space while they exist.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/io/disk.h"
#include "base/result.h"

namespace hansa::importer {

struct OriginalsRemoved {
  std::size_t layouts = 0;
  std::size_t files = 0;
  std::vector<std::string> kept;  // Paths that were kept, each with the reason.
};

// Removes the layouts that the import marker in `root` lists as completely imported. A blob is removed only if the
// registry in `data_directory` has the same file or a copy that passes verification. Fails with ErrorCode::conflict if
// a server runs there. Blocks the calling thread.
Result<OriginalsRemoved> remove_originals(io::Disk& disk, const std::string& root, const std::string& data_directory);

}  // namespace hansa::importer
