#include "extensions/search/scan_reader.h"

#include <algorithm>
#include <utility>

#include "extensions/search/index_writer.h"

namespace hansa::search {
namespace {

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

}  // namespace

Result<scan::Status> ScanReader::status(const std::string& repository, const std::string& digest) {
  HANSA_TRY(const auto name, oci::RepositoryName::parse(repository));
  HANSA_TRY(const auto manifest, oci::Digest::parse(digest));
  HANSA_TRY(auto view, from_catalog(catalog_.snapshot()));
  HANSA_TRY(auto found, from_catalog(scan::read_status(view, name, manifest)));
  HANSA_CHECK(budget_.spend(sizeof(Scan) + found.reason.size()));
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

}  // namespace hansa::search
