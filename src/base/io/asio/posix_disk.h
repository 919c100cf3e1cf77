// The POSIX implementation of io::Disk. File::sync() calls fdatasync, and sync_directory() calls fsync.
//
// Directories are created with mode 0750 and files with 0640, subject to the umask. Symbolic links are followed. lock()
// calls flock() on `.lock`, so the kernel releases the lock when the process exits for any reason. The file remains and
// contains the id of the last process that locked it.
#pragma once

#include <memory>

#include "base/io/disk.h"

namespace hansa::io::asio {

std::unique_ptr<Disk> posix_disk();

}  // namespace hansa::io::asio
