// Presents a tar archive, which may be compressed with gzip or zstd, as a tree of files.
//
// A plain archive in a file is read in place. The content of any other is copied into one temporary file that has no
// name, so it disappears with the process. No path in an archive is ever used as a path on the disk, and a link can
// lead only to another file of the archive.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "extensions/migrate/importer/progress.h"
#include "extensions/migrate/importer/source_tree.h"

namespace hansa::importer {

inline constexpr std::size_t max_archive_entries = 1'000'000;
inline constexpr std::size_t max_archive_path = 1024;                // In bytes.
inline constexpr std::uint64_t max_archive_bytes = 16 * 1024 * GiB;  // Decompressed.
inline constexpr std::uint64_t unpack_reserve = 64 * MiB;            // The temporary file leaves this much free.

// Reads `file`, or standard input for "-", to its end, and blocks. Fails with ErrorCode::invalid if it is not a
// complete tar archive, with too_large beyond the limits above, and with out_of_space.
Result<std::unique_ptr<SourceTree>> open_archive(const std::string& file, std::string temporary_directory,
                                                 ImportProgress& progress);

}  // namespace hansa::importer
