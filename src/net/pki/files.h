// Reads and writes the small files in the cluster directory.
#pragma once

#include <string>

#include "base/io/disk.h"
#include "base/result.h"

namespace hansa::pki {

inline constexpr std::size_t max_small_file = 64 * 1024;  // In bytes.

// Reads a whole file. Fails with not_found, or with too_large above `limit` bytes.
Result<std::string> read_file(io::Disk& disk, const std::string& path, std::size_t limit = max_small_file);
// Replaces a file atomically and durably. `mode` is create or create_private. The directory must exist.
Result<void> replace_file(io::Disk& disk, const std::string& path, std::string_view text, io::OpenMode mode);

}  // namespace hansa::pki
