// Maintains a reserve of disk space for startup. A node must write disk.json and a commit before it serves anything, so
// on a full disk even pulls would be down until an operator freed space. The reserve is a file of zeros in the data
// directory. A start on a full disk deletes it, and it is recreated when enough space is free.
//
// Thread safety: the functions block and must not be called concurrently.
#pragma once

#include <cstdint>
#include <string>

#include "base/io/disk.h"
#include "base/log.h"
#include "base/result.h"

namespace hansa::node {

inline constexpr std::uint64_t default_reserve = 8 * MiB;    // In bytes.
inline constexpr std::uint64_t reserve_disk_fraction = 64;   // The reserve takes at most 1/64 of the disk.
inline constexpr std::uint64_t reserve_recreate_factor = 8;  // It is recreated when this multiple of its size is free.

// Deletes the reserve if less than its size is free or a test write fails for lack of space. Call before the first
// write at startup. Returns true if it was deleted although the disk reports free space, as with an exhausted quota.
// The reported space then cannot be used to decide when to recreate it.
bool use_reserve(io::Disk& disk, Logger& log, const std::string& root, std::uint64_t bytes);
// Creates the reserve if it is missing and enough space is free. Leaves no file behind on failure.
Result<void> keep_reserve(io::Disk& disk, const std::string& root, std::uint64_t bytes);

}  // namespace hansa::node
