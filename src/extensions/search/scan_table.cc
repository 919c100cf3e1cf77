#include "extensions/search/scan_table.h"

#include <algorithm>
#include <cstddef>

#include "extensions/scan/results/records.h"
#include "extensions/search/index_writer.h"

namespace hansa::search {
namespace {

constexpr std::int64_t danger_without_result = 1;
constexpr std::uint32_t danger_radix = 4096;  // Five digits and the final factor fit into 63 bits.

}  // namespace

std::int64_t danger_of(const scan::Counts& counts) {
  std::int64_t danger = 0;
  for (std::size_t severity = scan::severity_count; severity-- > 0;) {
    danger = danger * danger_radix + std::min(counts.all[severity], danger_radix - 1);
  }
  return danger * (danger_without_result + 1);
}

std::optional<scan::Severity> worst_severity_of(std::int64_t danger) {
  if (danger <= danger_without_result) return std::nullopt;
  std::uint8_t severity = 0;
  for (danger /= danger_without_result + 1; danger >= danger_radix; danger /= danger_radix) ++severity;
  return static_cast<scan::Severity>(severity);
}

ScanEntry unscanned(const Outline& outline) {
  return {.danger = outline.kind == Kind::image ? danger_without_result : danger_of_artifact, .built = outline.built};
}

Result<ScanEntry> read_scan(const ManifestRow& row, catalog::Snapshot& view, ReportRows reports) {
  ScanEntry entry = unscanned(row.outline);
  const auto digest = oci::Digest::parse(row.digest);
  if (!digest || row.outline.is_index) return entry;
  HANSA_TRY(const auto stored, from_catalog(view.get(scan::keys::result(*digest))));
  if (!stored) return entry;
  const auto record = catalog::decode<scan::ResultRecord>(stored->value);
  if (!record || !record->summary) return entry;
  entry.report = fingerprint_of(record->summary->report.digest.text());
  entry.incomplete = !record->summary->warning.empty();
  entry.danger = std::max(danger_of(record->summary->counts), entry.incomplete ? danger_without_result : 0);
  HANSA_RETURN_IF_ERROR(reports.want(record->summary->report));
  return entry;
}

Exposure exposure_of(const ScanEntry& scan, const ReportMatches& reports) {
  if (!scan.has_result()) return scan.danger == danger_of_artifact ? Exposure::no_image : Exposure::not_scanned;
  if (reports.unread.contains(scan.report)) return Exposure::not_indexed;
  if (reports.affected.contains(scan.report)) return Exposure::affected;
  return scan.incomplete ? Exposure::not_scanned : Exposure::unaffected;
}

}  // namespace hansa::search
