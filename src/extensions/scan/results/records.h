// Keys and values of the scanner's records in the metadata store. See docs/design/scanning.md.
//
// catalog::decode() fails with ErrorCode::corrupt. Times are milliseconds since 1970, and decide only when work is
// repeated.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/oci/digest.h"
#include "catalog/query/snapshot.h"
#include "catalog/records/key_names.h"
#include "extensions/scan/results/report.h"

namespace hansa::scan {

enum class DatabaseKind : std::uint8_t { vulnerabilities, java };
std::string_view to_string(DatabaseKind kind);  // Returns the name of the enumerator.

namespace keys {
inline constexpr std::string_view prefix = "scan/";
inline constexpr std::string_view result_prefix = catalog::key_name::scan_result;
inline constexpr std::string_view database_prefix = catalog::key_name::scan_database;
// The fingerprint of the trivy options that the most recently configured node has.
inline constexpr std::string_view options = catalog::key_name::scan_options;
// Failures that were recorded before the last change of this key are tried again.
inline constexpr std::string_view retry = catalog::key_name::scan_retry;
// Databases that were last checked before the last change of this key are checked again.
inline constexpr std::string_view update = catalog::key_name::scan_update;
std::string result(const oci::Digest& manifest);
std::string database(DatabaseKind kind);
// Returns the manifest digest in a key that result() has made, or nullopt for any other key.
std::optional<oci::Digest> digest_of_result(std::string_view key);
}  // namespace keys

// A blob in the internal repository (catalog/internal_repository.h).
struct Content {
  oci::Digest digest;
  std::uint64_t size = 0;
  oci::Digest manifest;  // The manifest that keeps it.
  bool operator==(const Content&) const = default;
};

// The result of a successful scan.
struct Summary {
  Counts counts;
  Content report;                // For ReportReader.
  std::string databases;         // Databases::fingerprint() at the time of the scan.
  std::string database_version;  // DatabaseVersion::updated_at of the vulnerability database.
  std::string options;           // The fingerprint of the trivy options.
  std::int64_t scanned_ms = 0;
  std::string warning = {};  // See Report::warning.
};

struct Failure {
  std::string reason;  // For clients that may read the image. It names no repository.
  std::string databases;
  std::string options;
  std::uint32_t attempts = 0;  // Since the last success or request to retry.
  std::int64_t failed_ms = 0;
  bool not_scannable = false;  // Found only in the manifest's body, because its record omits the references.
};

// The record at keys::result(). A failure does not remove an earlier summary, but a summary removes the failure.
struct ResultRecord {
  static const catalog::Codec<ResultRecord> codec;
  std::optional<Summary> summary;
  std::optional<Failure> failure;
};

struct DatabaseVersion {
  Content archive;
  std::string updated_at;  // When its publisher built it, in RFC 3339 format. Empty if the database does not say.
};

// The record at keys::database().
struct DatabaseRecord {
  static const catalog::Codec<DatabaseRecord> codec;
  std::optional<DatabaseVersion> current;
  std::string source;  // The configured reference at the last check.
  std::int64_t checked_ms = 0;
  std::string error;           // Why the last check failed. Empty if it succeeded.
  std::uint32_t failures = 0;  // Consecutive failed checks.
  std::string offered;         // The digest of the manifest that the source had at the last check, if it answered.
};

struct Databases {
  std::optional<DatabaseVersion> vulnerabilities;  // Nothing is scanned without it.
  std::optional<DatabaseVersion> java;
  std::string fingerprint() const;  // Changes when the content of either database changes.
};

// These return an empty record with revision 0 if there is none. A record that cannot be decoded is returned as empty
// too, but with its revision, so that it is replaced.
Result<catalog::Stored<ResultRecord>> read_result(catalog::Snapshot& view, const oci::Digest& manifest);
Result<catalog::Stored<DatabaseRecord>> read_database(catalog::Snapshot& view, DatabaseKind kind);
Result<Databases> read_databases(catalog::Snapshot& view);

}  // namespace hansa::scan
