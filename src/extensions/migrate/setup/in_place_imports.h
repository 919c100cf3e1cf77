// The directories in which zot, with the same configuration, stored its images on local disks.
#pragma once

#include <vector>

#include "extensions/migrate/importer/import.h"
#include "host/config/storage.h"

namespace hansa::server {

// Returns one import for the data directory, followed by one for each other rootDirectory of storage.subPaths that
// exists. Each takes only the repositories that zot served from its directory. REQUIRES: there is no bucket.
std::vector<importer::ImportOptions> in_place_imports(const config::Storage& storage);

}  // namespace hansa::server
