// The layout of trivy's two databases, as OCI artifacts and as files. All functions are pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/oci/manifest.h"
#include "extensions/scan/results/records.h"

namespace hansa::scan {

inline constexpr std::uint64_t max_database_archive = 4 * GiB;
inline constexpr std::uint64_t max_database_file = 16 * GiB;
inline constexpr std::size_t database_head_bytes = 4 * KiB;
inline constexpr std::string_view database_metadata_file = "metadata.json";

struct DatabaseFormat {
  std::string_view layer_type;  // The layer is a gzipped tar archive of `file` and database_metadata_file.
  std::string_view directory;   // In trivy's cache directory.
  std::string_view file;
  int schema = 0;
};
DatabaseFormat format_of(DatabaseKind kind);

// Returns the layer that has the database. Fails with ErrorCode::invalid.
Result<oci::Descriptor> database_layer(DatabaseKind kind, const oci::Manifest& manifest);

// Checks the schema version in the metadata, and that the header of the file is valid and announces no more than `size`
// bytes. Trivy itself opens a truncated vulnerability database, and ignores errors of the Java database. `head` has the
// first database_head_bytes of the file. Returns DatabaseVersion::updated_at. Fails with ErrorCode::invalid.
Result<std::string> check_database(DatabaseKind kind, std::string_view metadata, std::string_view head,
                                   std::uint64_t size);

}  // namespace hansa::scan
