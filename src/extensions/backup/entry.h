// The entries that describe a registry at one point in time, and their encoding (docs/design/backup.md):
//
//   c RECORDS BLOBS BYTES REPOSITORIES TAGS GC_CLOCK_MS\n
//   r REVISION KEY_BYTES VALUE_BYTES\nKEYVALUE\n
//   b REPOSITORY DIGEST SIZE\n
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "base/bytes.h"
#include "base/oci/digest.h"
#include "base/oci/name.h"
#include "base/result.h"

namespace hansa::backup {

inline constexpr std::size_t max_entry_line = 1 * KiB;
inline constexpr std::size_t max_record_bytes = 1 * MiB;  // Of the key and of the value.

// The first entry of a snapshot.
struct Contents {
  std::uint64_t records = 0;
  std::uint64_t blobs = 0;  // A blob counts once for each repository that has it, also in `bytes`.
  std::uint64_t bytes = 0;
  std::uint64_t repositories = 0;
  std::uint64_t tags = 0;
  std::uint64_t gc_clock_ms = 0;  // No time in a record is later than this on the GC clock.
  bool operator==(const Contents&) const = default;
};

// A record of the metadata store.
struct RecordEntry {
  std::string key;
  std::string value;
  std::uint64_t revision = 0;  // Of its last change.
  bool operator==(const RecordEntry&) const = default;
};

// A blob or a manifest body that a repository needs.
struct BlobEntry {
  oci::RepositoryName repository;
  oci::Digest digest;
  std::uint64_t size = 0;  // In bytes.
  bool operator==(const BlobEntry&) const = default;
};

using Entry = std::variant<Contents, RecordEntry, BlobEntry>;

std::string encode_entry(const Entry& entry);

// Removes the first entry from `text`. Returns nullopt, and leaves `text` unchanged, if it ends before the entry does.
// Fails with ErrorCode::corrupt.
Result<std::optional<Entry>> take_entry(std::string_view& text);

}  // namespace hansa::backup
