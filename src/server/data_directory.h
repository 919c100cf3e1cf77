// Safety checks that run before anything is written to a data directory.
#pragma once

#include <sys/types.h>

#include <string>

#include "base/log.h"
#include "base/result.h"
#include "io/clock.h"
#include "io/disk.h"

namespace hansa::server {

// If this process runs as root and `root` belongs to another user, returns that user's name. Otherwise returns an empty
// string. That user's server could not read files that root creates.
std::string foreign_owner(const std::string& root);
// Fails with ErrorCode::denied if foreign_owner() names a local user. For commands that write to the data directory
// directly.
Result<void> check_not_root(const std::string& root);

// Fails with ErrorCode::exists if `root` is a zot root directory with a repository that has the name of one of Hansa's
// own files or directories.
Result<void> check_reserved_names(const std::string& root);

// Fails with ErrorCode::exists if the single-node database in `root` contains images. Call it, with `root` locked,
// before the machine joins a cluster: the cluster's catalog would not reference these images, so garbage collection
// would delete them.
Result<void> check_no_local_images(io::Disk& disk, io::Clock& clock, Logger& log, const std::string& root);

}  // namespace hansa::server
