#include "extensions/search/scan_table.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>

#include "extensions/scan/results/records.h"
#include "extensions/search/index_writer.h"

namespace hansa::search {
namespace {

constexpr std::int64_t danger_of_artifact = -1;
constexpr std::int64_t danger_without_result = 1;

// Reads result records. Every push recomputes its whole repository, so a record that has not changed is not decoded.
class ScanEntryReader {
 public:
  ScanEntryReader(const RepositoryEntry* previous, catalog::Snapshot& view, ReportRows& reports)
      : view_(view), reports_(reports) {
    if (previous == nullptr) return;
    for (const auto* scans : {&previous->scans, &previous->untagged_scans}) {
      for (const ScanEntry& scan : *scans) {
        if (scan.has_result()) known_.emplace(scan.stamp, &scan);
      }
    }
  }

  Result<ScanEntry> read(const ManifestRow& row) {
    ScanEntry entry{.danger = row.outline.kind == Kind::image ? danger_without_result : danger_of_artifact,
                    .built = row.outline.built};
    const auto digest = oci::Digest::parse(row.digest);
    if (!digest) return entry;
    HANSA_TRY(const auto stored, from_catalog(view_.get(scan::keys::result(*digest))));
    if (!stored) return entry;
    entry.stamp = static_cast<Stamp>(std::hash<std::string>()(stored->value));
    if (const auto known = known_.find(entry.stamp); known != known_.end()) {
      entry.report = known->second->report;
      entry.danger = known->second->danger;
      entry.incomplete = known->second->incomplete;
      return entry;
    }
    const auto record = catalog::decode<scan::ResultRecord>(stored->value);
    if (!record || !record->summary) return entry;
    entry.report = fingerprint_of(record->summary->report.digest.text());
    entry.incomplete = !record->summary->warning.empty();
    entry.danger = std::max(danger_of(record->summary->counts), entry.incomplete ? danger_without_result : 0);
    HANSA_RETURN_IF_ERROR(reports_.want(record->summary->report));
    return entry;
  }

 private:
  catalog::Snapshot& view_;
  ReportRows& reports_;
  std::unordered_map<Stamp, const ScanEntry*> known_;
};

}  // namespace

std::int64_t danger_of(const scan::Counts& counts) {
  constexpr std::uint32_t radix = 4096;  // Five digits and the final factor fit into 63 bits.
  std::int64_t danger = 0;
  for (std::size_t severity = scan::severity_count; severity-- > 0;) {
    danger = danger * radix + std::min(counts.all[severity], radix - 1);
  }
  return danger * (danger_without_result + 1);
}

std::int64_t danger_of(const RepositoryEntry& repository, const TagEntry& tag) {
  std::int64_t danger = danger_of_artifact;
  if (repository.scans.empty()) return danger;
  for (std::size_t i = 0; i < tag.leaf_count; ++i) {
    danger = std::max(danger, repository.scans[tag.first_leaf + i].danger);
  }
  return danger;
}

Result<void> add_scans(RepositoryEntry& entry, const RepositoryEntry* previous,
                       const std::vector<ManifestRow>& manifests, catalog::Snapshot& view, ReportRows& reports) {
  std::unordered_map<ManifestId, const ManifestRow*> rows;
  for (const ManifestRow& row : manifests) rows.emplace(row.id, &row);
  ScanEntryReader reader(previous, view, reports);
  entry.scans.reserve(entry.leaves.size());
  for (const LeafEntry& leaf : entry.leaves) {
    HANSA_TRY(const ScanEntry scan, reader.read(*rows.at(leaf.id)));
    entry.scans.push_back(scan);
  }
  for (const LeafEntry& leaf : entry.leaves) rows.erase(leaf.id);
  for (const auto& [id, row] : rows) {
    if (row->outline.is_index || row->outline.kind != Kind::image) continue;
    HANSA_TRY(const ScanEntry scan, reader.read(*row));
    entry.untagged_scans.push_back(scan);
  }
  return {};
}

std::unordered_set<Fingerprint> reports_in(const Table& table) {
  std::unordered_set<Fingerprint> reports;
  table.for_each([&reports](const RepositoryEntry& repository) {
    for (const ScanEntry& scan : repository.scans) reports.insert(scan.report);
    for (const ScanEntry& scan : repository.untagged_scans) reports.insert(scan.report);
  });
  return reports;
}

Exposure exposure_of(const ScanEntry& scan, const ReportMatches& reports) {
  if (!scan.has_result()) return scan.danger == danger_of_artifact ? Exposure::no_image : Exposure::not_scanned;
  if (reports.unread.contains(scan.report)) return Exposure::not_indexed;
  if (reports.affected.contains(scan.report)) return Exposure::affected;
  return scan.incomplete ? Exposure::not_scanned : Exposure::unaffected;
}

void add_fixed(const RepositoryEntry& repository, const ReportMatches& reports, ManifestSet& fixed) {
  std::optional<Instant> first_affected;
  for (const ScanEntry& scan : repository.scans) {
    if (exposure_of(scan, reports) != Exposure::affected) continue;
    first_affected = std::min(first_affected.value_or(scan.built), scan.built);
  }
  for (std::size_t i = 0; i < repository.scans.size(); ++i) {
    const ScanEntry& scan = repository.scans[i];
    if (exposure_of(scan, reports) == Exposure::unaffected && scan.built >= first_affected.value_or(unknown_time)) {
      fixed.insert(repository.leaves[i].id);
    }
  }
}

}  // namespace hansa::search
