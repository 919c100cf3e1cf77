#include "extensions/search/scan_table.h"

#include <algorithm>
#include <cstddef>

#include "extensions/scan/results/records.h"
#include "extensions/search/index_writer.h"

namespace hansa::search {
namespace {

constexpr std::int64_t danger_without_result = 1;

}  // namespace

std::int64_t danger_of(const scan::Counts& counts) {
  constexpr std::uint32_t radix = 4096;  // Five digits and the final factor fit into 63 bits.
  std::int64_t danger = 0;
  for (std::size_t severity = scan::severity_count; severity-- > 0;) {
    danger = danger * radix + std::min(counts.all[severity], radix - 1);
  }
  return danger * (danger_without_result + 1);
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
