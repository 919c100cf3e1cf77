// The part of the index that reflects vulnerability scans, and the decisions that are made from it.
#pragma once

#include <cstdint>
#include <optional>

#include "catalog/query/snapshot.h"
#include "extensions/search/report_rows.h"
#include "extensions/search/table.h"

namespace hansa::search {

inline constexpr std::int64_t danger_of_artifact = -1;  // Below that of every image.

// Returns a number that is higher for more critical vulnerabilities, then for more high ones, and so on. An image
// without a result ranks below every image with a vulnerability, but above those without any.
std::int64_t danger_of(const scan::Counts& counts);
// Returns the highest severity of the counts behind `danger`, or nullopt if they have no vulnerability.
std::optional<scan::Severity> worst_severity_of(std::int64_t danger);

// Returns the entry of a manifest that has no result.
ScanEntry unscanned(const Outline& outline);
// Reads the result of a manifest from the catalog, and queues its report if the index file lacks it. Blocks. A fault of
// the catalog is reported as ErrorCode::unavailable.
Result<ScanEntry> read_scan(const ManifestRow& row, catalog::Snapshot& view, ReportRows reports);

// Whether a manifest has one particular vulnerability.
enum class Exposure : std::uint8_t {
  no_image,  // It has no packages, like a signature.
  not_scanned,
  not_indexed,  // This node has not read its report yet.
  affected,
  unaffected,
};
Exposure exposure_of(const ScanEntry& scan, const ReportMatches& reports);

}  // namespace hansa::search
