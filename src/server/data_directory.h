// What is looked at before anything is written into a data directory.
#pragma once

#include <sys/types.h>

#include <string>

#include "base/log.h"
#include "base/result.h"
#include "io/clock.h"
#include "io/disk.h"

namespace hansa::server {

// As in /etc/passwd; "#1000" for one that has no name there, which sudo -u understands.
std::string user_name(uid_t user);

// Who uses this directory, where that is another user than root and this process is root's; else empty. What root writes
// there the server of that user could not read any more.
std::string user_beside_root(const std::string& root);
// For commands that write into the directory themselves. denied: in that case, with the way out.
Result<void> refuse_root(const std::string& root);

// A root directory of zot may hold a repository that is named as one of Hansa's own directories or files there, and both would
// write into it. exists: it does, with the way out.
Result<void> refuse_own_names(const std::string& root);

// Before a machine becomes a member of a cluster, whose catalog would not name the images of a registry that it was
// alone: collection would remove them. exists: the database in this directory, which the caller has locked, has some.
Result<void> refuse_registry(io::Disk& disk, io::Clock& clock, Logger& log, const std::string& root);

}  // namespace hansa::server
