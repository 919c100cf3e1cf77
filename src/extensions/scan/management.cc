#include "extensions/scan/management.h"

#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "extensions/scan/needs.h"
#include "extensions/scan/results/status.h"
#include "net/cloud/timestamp.h"
#include "registry/consistent_reader.h"

namespace hansa::scan {
namespace {

constexpr std::uint64_t max_described_report_bytes = 2 * max_report_bytes;  // Of all platforms of an index.

std::optional<std::string> time_if_set(std::int64_t ms) {
  if (ms == 0) return std::nullopt;
  return cloud::format_rfc3339(io::WallTime(std::chrono::milliseconds(ms)));
}

answers::ScanDatabase describe_database(const DatabaseRecord& record) {
  return {.source = record.source,
          .digest = record.current ? std::optional(record.current->archive.digest.text()) : std::nullopt,
          .updated_at = record.current ? std::optional(record.current->updated_at) : std::nullopt,
          .checked_at = time_if_set(record.checked_ms),
          .error = record.error,
          .failures = record.failures};
}

// Counts the image manifests of all repositories, one page at a time.
class Census {
 public:
  Result<bool> step(catalog::Snapshot& view) {
    HANSA_TRY(const TargetPage page, list_targets(view, after_));
    for (const ImageToScan& target : page.targets) HANSA_RETURN_IF_ERROR(add(view, target));
    after_ = page.next.value_or("");
    return !page.next;
  }

  answers::ScanCounts images;
  std::vector<answers::ScanFailure> failures;

 private:
  Result<void> add(catalog::Snapshot& view, const ImageToScan& target) {
    HANSA_TRY(const auto manifest, view.manifest(target.repository, target.digest));
    if (!manifest || manifest->kind != oci::ManifestKind::image) return {};
    HANSA_TRY(const Status status, read_status(view, target.repository, target.digest));
    if (status.state == State::not_scannable) return {};
    ++count_of(status);
    HANSA_TRY(const auto result, read_result(view, target.digest));
    if (const auto& failure = result.record.failure; failure && failures.size() < max_listed_failures) {
      failures.push_back({.repository = target.repository.text(),
                          .digest = target.digest.text(),
                          .reason = failure->reason,
                          .attempts = failure->attempts,
                          .failed_at = time_if_set(failure->failed_ms)});
    }
    return {};
  }

  std::uint64_t& count_of(const Status& status) {
    if (status.outdated) return images.outdated;
    if (status.state == State::scanned) return images.scanned;
    if (status.state == State::pending) return images.pending;
    return status.state == State::failed ? images.failed : images.not_scanned;
  }

  std::string after_;
};

std::vector<answers::ScanFinding> describe_findings(const Report& report) {
  std::vector<answers::ScanFinding> all;
  for (const Finding& finding : report.findings) {
    all.push_back({.id = finding.id,
                   .severity = std::string(to_string(finding.severity)),
                   .title = finding.title,
                   .description = finding.description,
                   .reference = finding.reference});
    for (const AffectedPackage& one : finding.packages)
      all.back().packages.push_back({one.name, one.path, one.installed_version, one.fixed_version});
  }
  return all;
}

std::string image_json(const oci::Digest& digest, const Status& status, const std::vector<const Report*>& reports) {
  answers::ScanResult out{.digest = digest.text(),
                          .state = std::string(to_string(status.state)),
                          .reason = status.reason,
                          .warning = status.warning,
                          .outdated = status.outdated};
  for (const auto& [manifest, summary] : status.results) {
    out.manifests.push_back({.digest = manifest.text(),
                             .scanned_at = time_if_set(summary.scanned_ms),
                             .database_updated_at = summary.database_version});
  }
  // An empty list would read as "no vulnerabilities".
  if (status.state == State::scanned) out.findings = describe_findings(merge_reports(reports));
  return encode_fields(out);
}

}  // namespace

io::Task<Result<answers::ScanStatus>> describe_scans(const Ports& ports, std::string trivy) {
  Census census;
  auto step = [&] { return ports.catalog.read(std::bind_front(&Census::step, &census)); };
  HANSA_CO_RETURN_IF_ERROR(
      co_await ports.catalog.read(catalog::Freshness::current, io::until_done(io::Pool::maintenance, std::move(step))));
  answers::ScanStatus out{.trivy = trivy.empty() ? std::nullopt : std::optional(trivy),
                          .running = ports.statistics.running.load(),
                          .images = census.images,
                          .failures = std::move(census.failures)};
  for (const DatabaseKind kind : database_kinds) {
    HANSA_CO_TRY(const auto stored, ports.catalog.read(read_database, kind));
    out.databases[std::string(to_string(kind))] = describe_database(stored.record);
  }
  co_return out;
}

io::Task<Result<std::string>> describe_image(const Ports& ports, ReportReader& reports, oci::RepositoryName repository,
                                             oci::Reference reference) {
  oci::Digest digest;
  auto read = [&](catalog::Snapshot& view) -> Result<Status> {
    HANSA_TRY(const auto manifest, registry::resolve_manifest(view, repository, reference));
    if (!manifest) return registry::no_manifest(repository, reference);
    digest = manifest->digest;
    return read_status(view, repository, digest);
  };
  HANSA_CO_TRY(const Status status,
               co_await ports.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(read)));
  std::vector<std::shared_ptr<const Report>> loaded;
  std::vector<const Report*> all;
  std::set<oci::Digest> seen;
  std::uint64_t bytes = 0;
  for (const auto& [manifest, summary] : status.results) {
    if (status.state != State::scanned || !seen.insert(summary.report.digest).second) continue;
    bytes += summary.report.size;
    if (bytes > max_described_report_bytes) {
      co_return make_error(ErrorCode::too_large, "the index has too many findings; ask for one platform by its digest");
    }
    HANSA_CO_TRY(auto report, co_await reports.read(summary.report));
    all.push_back(loaded.emplace_back(std::move(report)).get());
  }
  auto format = [&] { return image_json(digest, status, all); };
  co_return co_await io::blocking(io::Pool::maintenance, std::move(format));
}

io::Task<Result<void>> request_work(const Ports& ports, std::string_view key) {
  catalog::Planner plan = [key](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(const meta::Revision mod, planning.view.mod_of(key));
    catalog::Plan request = catalog::plan_replace(planning, key, mod, catalog::Marker{});
    request.repeatable = true;
    return request;
  };
  HANSA_CO_RETURN_IF_ERROR(co_await ports.catalog.submit(std::move(plan)));
  co_return {};
}

}  // namespace hansa::scan
