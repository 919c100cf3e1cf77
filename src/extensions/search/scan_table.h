// The part of the table that reflects vulnerability scans, and the decisions that are made from it.
#pragma once

#include <cstdint>
#include <unordered_set>
#include <vector>

#include "catalog/query/snapshot.h"
#include "extensions/search/report_rows.h"
#include "extensions/search/selection.h"
#include "extensions/search/table.h"

namespace hansa::search {

// Returns a number that is higher for more critical vulnerabilities, then for more high ones, and so on. An image
// without a result ranks below every image with a vulnerability, but above those without any.
std::int64_t danger_of(const scan::Counts& counts);
std::int64_t danger_of(const RepositoryEntry& repository, const TagEntry& tag);  // That of the worst platform.

// Fills RepositoryEntry::scans from the catalog, and queues the reports that the index file lacks. `manifests` are the
// rows of the repository, and `previous` is its last entry or null. Blocks. A fault of the catalog is reported as
// ErrorCode::unavailable.
Result<void> add_scans(RepositoryEntry& entry, const RepositoryEntry* previous,
                       const std::vector<ManifestRow>& manifests, catalog::Snapshot& view, ReportRows& reports);

// Returns the reports to which the table refers.
std::unordered_set<Fingerprint> reports_in(const Table& table);

// Whether a manifest has one particular vulnerability.
enum class Exposure : std::uint8_t {
  no_image,  // It has no packages, like a signature.
  not_scanned,
  not_indexed,  // This node has not read its report yet.
  affected,
  unaffected,
};
Exposure exposure_of(const ScanEntry& scan, const ReportMatches& reports);

// Adds the manifests that are known to lack the vulnerability and were not built before the first one that has it.
void add_fixed(const RepositoryEntry& repository, const ReportMatches& reports, ManifestSet& fixed);

}  // namespace hansa::search
