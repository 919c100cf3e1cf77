// Operations on a file, or on a directory with everything below it. They fail with the errors of io::Disk, and may have
// done a part of their work by then.
//
// Thread safety: the functions keep no state. They block.
#pragma once

#include <cstdint>
#include <string>

#include "base/io/disk.h"

namespace hansa::io {

// Returns the sum of the lengths of the files, in bytes.
Result<std::uint64_t> size_of_tree(Disk& disk, const std::string& path);
// Copies `from` to the new path `to`, without syncing the copy. Only their owner can read the new files.
Result<void> copy_tree(Disk& disk, const std::string& from, const std::string& to);
// Makes all files and directories durable.
Result<void> sync_tree(Disk& disk, const std::string& path);
// Removes `path` if it exists. A symbolic link is removed and not followed.
Result<void> remove_tree(Disk& disk, const std::string& path);

}  // namespace hansa::io
