// The queries of QueryRunner that concern vulnerabilities.

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "catalog/catalog.h"
#include "extensions/scan/results/status.h"
#include "extensions/search/index_writer.h"
#include "extensions/search/query_runner.h"
#include "extensions/search/report_rows.h"
#include "extensions/search/results.h"
#include "extensions/search/scan_table.h"

namespace hansa::search {
namespace {

// ScanReader reads the state of scans for the items of a result. The state comes from the catalog, by the same rule as
// for pull policies. The caller has checked the permission. The methods fail with the errors of ReportRows and Budget,
// and with ErrorCode::unavailable if the catalog cannot be read.

class ScanReader {
 public:
  ScanReader(catalog::Catalog& catalog, ReportRows& reports, Budget& budget)
      : catalog_(catalog), reports_(reports), budget_(budget) {}

  // Sets Image::scan, and Manifest::scan for each of its manifests.
  Result<void> add_scans(Image& image);
  // Returns the distinct reports of an image or an index. Fails with ErrorCode::unavailable unless it is scanned.
  Result<std::vector<scan::Content>> reports_of(const std::string& repository, const std::string& digest);

 private:
  Result<scan::Status> status(const std::string& repository, const std::string& digest);

  catalog::Catalog& catalog_;
  ReportRows& reports_;
  Budget& budget_;
};

Scan::State scan_state_of(scan::State state) {
  switch (state) {
    case scan::State::scanned: return Scan::State::scanned;
    case scan::State::failed: return Scan::State::failed;
    case scan::State::not_scannable: return Scan::State::unscannable;
    case scan::State::not_scanned:
    case scan::State::pending: break;
  }
  return Scan::State::pending;
}

// Counts that cover only some platforms are a lower bound, which must not be taken for a clean result if it is zero.
Scan scan_of(const scan::Status& status) {
  Scan result;
  result.state = scan_state_of(status.state);
  result.reason = status.reason;
  if (status.results.empty()) return result;
  result.partial = result.state != Scan::State::scanned;
  result.warning = status.warning;
  if (!result.partial && !status.warning.empty() && status.counts.total() == 0) {
    result.state = Scan::State::unscannable;
    result.reason = status.warning;
    return result;
  }
  if (!result.partial || status.counts.total() > 0) result.counts = scan::Counts{.all = status.counts.all};
  std::vector<Instant> scanned;
  std::vector<Instant> databases;
  for (const scan::ScannedManifest& one : status.results) {
    scanned.push_back(from_milliseconds(one.summary.scanned_ms));
    databases.push_back(parse_time(one.summary.database_version));
  }
  result.scanned = to_timestamp(std::ranges::min(scanned));
  result.database = to_timestamp(std::ranges::min(databases));
  return result;
}

std::vector<scan::Content> distinct_reports(const scan::Status& status) {
  std::vector<scan::Content> reports;
  for (const scan::ScannedManifest& one : status.results) {
    if (std::ranges::count(reports, one.summary.report) == 0) reports.push_back(one.summary.report);
  }
  return reports;
}

Result<scan::Status> ScanReader::status(const std::string& repository, const std::string& digest) {
  HANSA_TRY(const auto name, oci::RepositoryName::parse(repository));
  HANSA_TRY(const auto manifest, oci::Digest::parse(digest));
  HANSA_TRY(auto found, from_catalog(catalog_.read(scan::read_status, name, manifest)));
  HANSA_RETURN_IF_ERROR(budget_.spend(sizeof(Scan) + found.reason.size()));
  return found;
}

Result<void> ScanReader::add_scans(Image& image) {
  HANSA_TRY(scan::Status whole, status(image.repository, image.digest));
  for (Manifest& manifest : image.manifests) {
    if (manifest.digest == image.digest) {
      manifest.scan = scan_of(whole);
      continue;
    }
    HANSA_TRY(const scan::Status own, status(image.repository, manifest.digest));
    manifest.scan = scan_of(own);
    // The scanner leaves out what it cannot scan. That is right for an attestation, but clients run an image.
    if (manifest.kind == Kind::image && own.state == scan::State::not_scannable &&
        whole.state == scan::State::scanned) {
      whole.state = own.state;
      whole.reason = own.reason;
    }
  }
  if (image.truncated && whole.state == scan::State::scanned) {  // One of the others may be such an image.
    whole.state = scan::State::failed;
    whole.reason =
        fmt::format("only the first {} manifests of the index were examined; ask for one platform by its digest",
                    image.manifests.size());
  }
  if (const auto reports = distinct_reports(whole); reports.size() > 1) {
    HANSA_TRY(const auto counts, reports_.count_union(reports));
    whole.counts = counts.value_or(whole.counts);
  }
  image.scan = scan_of(whole);
  return {};
}

Result<std::vector<scan::Content>> ScanReader::reports_of(const std::string& repository, const std::string& digest) {
  HANSA_TRY(const scan::Status found, status(repository, digest));
  if (found.state == scan::State::scanned) return distinct_reports(found);
  return make_error(ErrorCode::unavailable, "the image has no complete scan result: " + found.reason);
}

// Returns when the first tagged image with the vulnerability was built, or unknown_time if there is none.
Result<Instant> first_affected(SummaryRows& rows, std::string_view repository, const ReportMatches& reports,
                               Budget& budget) {
  std::optional<Instant> first;
  HANSA_RETURN_IF_ERROR(rows.for_each_state(repository, [&](std::string_view, const ManifestState& state) {
    if (state.uses > 0 && exposure_of(state.scan, reports) == Exposure::affected) {
      first = std::min(first.value_or(state.scan.built), state.scan.built);
    }
    return budget.spend();
  }));
  return first.value_or(unknown_time);
}

// Visits at least the manifests of all repositories that are not known to lack a vulnerability.
Result<void> for_each_candidate(SummaryRows& rows, const Table& table, const ReportMatches& reports,
                                const SummaryRows::VisitState& visit) {
  if (reports.affected.size() + reports.unread.size() > max_lookups_among(table.manifests())) {
    return rows.for_each_state({}, visit);
  }
  std::vector<Fingerprint> wanted(reports.affected.begin(), reports.affected.end());
  wanted.insert(wanted.end(), reports.unread.begin(), reports.unread.end());
  return rows.for_each_exposed_state(wanted, visit);
}

// A few reports are unread whenever scans have just ended. With more, a list would be too incomplete to be shown by a
// client that does not know AffectedImages::unchecked.
constexpr std::size_t max_unindexed_manifests = max_step_keys;

}  // namespace

Result<void> QueryRunner::add_scans(Image& image, const Detail& detail) {
  if (scans_ == nullptr || !detail.scans) return {};
  return ScanReader(*scans_, reports_, budget_).add_scans(image);
}

Result<std::vector<scan::Content>> QueryRunner::reports(const ManifestName& name) {
  HANSA_ASSERT(scans_ != nullptr, "scanning is off");
  HANSA_TRY(const Image found, image(name.repository, name.digest, {}));
  return ScanReader(*scans_, reports_, budget_).reports_of(found.repository, found.digest);
}

Result<AffectedImages> QueryRunner::affected(const AffectedQuery& query) {
  HANSA_RETURN_IF_ERROR(check_texts({query.id}));
  HANSA_RETURN_IF_ERROR(check_filter(query.images.filter));
  if (query.fixed) HANSA_RETURN_IF_ERROR(find_readable(query.images.repository));
  const std::string only = query.fixed ? query.images.repository : std::string();
  HANSA_TRY(const ReportMatches reports, reports_.find(query.id, budget_));
  Instant fixed_since = unknown_time;
  if (query.fixed) {
    HANSA_TRY(fixed_since, first_affected(summary_, only, reports, budget_));
  }
  ManifestSet listed;
  ManifestSet listed_or_unchecked;
  std::uint64_t unindexed = 0;
  std::uint64_t untagged = 0;
  bool has_unchecked = false;
  ReadSet read_set = readable();
  const RepositoryEntry* repository = nullptr;  // That of the previous manifest, which a scan usually finds again.
  const SummaryRows::VisitState judge = [&](std::string_view name, const ManifestState& state) -> Result<void> {
    HANSA_RETURN_IF_ERROR(budget_.spend());
    if (repository == nullptr || repository->name != name) repository = table_.find(name);
    if (repository == nullptr || !read_set.contains(*repository)) return {};
    const Exposure exposure = exposure_of(state.scan, reports);
    if (state.uses == 0) {
      if (!query.fixed && state.is_image && exposure != Exposure::unaffected) ++untagged;
      return {};
    }
    const bool is_fixed = exposure == Exposure::unaffected && state.scan.built >= fixed_since;
    const bool is_listed = query.fixed ? is_fixed : exposure == Exposure::affected;
    const bool is_unchecked = exposure == Exposure::not_scanned || exposure == Exposure::not_indexed;
    if (is_listed) listed.insert(state.id);
    if (is_listed || is_unchecked) listed_or_unchecked.insert(state.id);
    has_unchecked = has_unchecked || is_unchecked;
    if (exposure == Exposure::not_indexed) unindexed += state.uses;
    return {};
  };
  HANSA_RETURN_IF_ERROR(query.fixed ? summary_.for_each_state(only, judge)
                                    : for_each_candidate(summary_, table_, reports, judge));
  HANSA_RETURN_IF_ERROR(read_set.finish());
  if (unindexed > max_unindexed_manifests) {
    return make_error(ErrorCode::unavailable, "this node has not read all scan reports yet; try again soon");
  }
  HANSA_TRY(auto page, read_images(query.images, &listed));
  std::uint64_t unchecked = untagged;
  if (has_unchecked) {
    ImageQuery counting = query.images;
    counting.page = {.limit = 0};
    HANSA_TRY(const auto candidates,
              select_images(table_, summary_, read_set, budget_, counting, &listed_or_unchecked));
    unchecked += candidates.total - page.total;
  }
  return AffectedImages{.page = std::move(page), .unchecked = unchecked};
}

}  // namespace hansa::search
