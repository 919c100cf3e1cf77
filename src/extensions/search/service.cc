#include "extensions/search/service.h"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <span>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "base/oci/digest.h"
#include "extensions/scan/results/report.h"
#include "extensions/scan/results/report_reader.h"
#include "extensions/search/budget.h"
#include "extensions/search/indexer.h"
#include "extensions/search/query_pool.h"
#include "extensions/search/query_runner.h"
#include "extensions/search/selection.h"
#include "registry/consistent_reader.h"

namespace hansa::search {
namespace {

// Filters, sorts and pages the vulnerabilities of an image by zot's rules.

bool mentions(const scan::Finding& finding, std::string_view text) {
  const auto has = [text](std::string_view field) { return contains_ignoring_case(field, text); };
  const auto package_has = [&has](const scan::AffectedPackage& package) {
    return has(package.name) || has(package.installed_version) ||
           has(package.path.empty() ? not_specified : package.path) ||
           has(package.fixed_version.empty() ? not_specified : package.fixed_version);
  };
  return has(finding.id) || has(finding.title) || has(to_string(finding.severity)) || has(finding.reference) ||
         has(finding.description) || std::ranges::any_of(finding.packages, package_has);
}

bool accepts_finding(const FindingQuery& query, const scan::Finding& finding) {
  if (query.severity && finding.severity != *query.severity) return false;
  if (!query.excluded.empty() && mentions(finding, query.excluded)) return false;
  return query.text.empty() || mentions(finding, query.text);
}

std::size_t memory_of(const scan::Finding& finding) {
  std::size_t bytes = sizeof finding + finding.title.size() + finding.description.size() + finding.reference.size();
  for (const scan::AffectedPackage& package : finding.packages) {
    bytes += sizeof package + package.name.size() + package.path.size() + package.installed_version.size() +
             package.fixed_version.size();
  }
  return bytes;
}

// Selects from the findings of `report` whose ids `known` lacks. Ignores the images that `query` names. Fails like
// `budget`.
Result<Findings> select_findings(const scan::Report& report, const scan::Report& known, const FindingQuery& query,
                                 Budget& budget) {
  Findings found;
  std::vector<const scan::Finding*> matches;
  for (const scan::Finding& finding : report.findings) {
    HANSA_RETURN_IF_ERROR(budget.spend());
    if (std::ranges::binary_search(known.findings, finding.id, {}, &scan::Finding::id)) continue;
    const auto severity = static_cast<std::size_t>(finding.severity);
    ++found.unfiltered.all[severity];
    if (!accepts_finding(query, finding)) continue;
    ++found.matching.all[severity];
    matches.push_back(&finding);
  }
  found.total = matches.size();
  // A report is sorted by id.
  if (query.page.sort == Sort::name_descending) std::ranges::reverse(matches);
  if (query.page.sort == Sort::severity) {
    std::ranges::sort(matches, [](const scan::Finding* a, const scan::Finding* b) {
      return std::tie(b->severity, a->id) < std::tie(a->severity, b->id);
    });
  }
  const std::size_t first = std::min(query.page.offset, matches.size());
  const std::size_t count = std::min(query.page.limit.value_or(matches.size()), matches.size() - first);
  for (const scan::Finding* finding : std::span(matches).subspan(first, count)) {
    HANSA_RETURN_IF_ERROR(budget.spend(memory_of(*finding)));
    found.items.push_back(*finding);
  }
  return found;
}

// What all sessions share.
struct Shared {
  Index index;
  QueryPool pool;
  ReadSetCache read_sets;
  Logger& log;
  catalog::Catalog& catalog;
  catalog::Catalog* scans;  // Null if scanning is off.
  scan::ReportReader reports;
};

using Reports = std::vector<std::shared_ptr<const scan::Report>>;

scan::Report merged(const Reports& reports) {
  std::vector<const scan::Report*> parts;
  for (const auto& report : reports) parts.push_back(report.get());
  return scan::merge_reports(parts);
}

class IndexSession final : public Session {
 public:
  // `current` says that the index reflects every acknowledged push.
  IndexSession(Shared& shared, Caller caller, io::Clock& clock, bool current)
      : shared_(shared), caller_(std::move(caller)), budget_(clock), current_(current) {}

  bool is_current() const override { return current_; }
  std::vector<std::string> omissions() const override { return budget_.omissions(); }
  io::Task<Result<Page<Repository>>> repositories(RepositoryQuery query) override {
    return run(&QueryRunner::repositories, std::move(query));
  }
  io::Task<Result<Page<Image>>> images(ImageQuery query) override {
    return run(&QueryRunner::images, std::move(query));
  }
  io::Task<Result<TaggedImages>> tagged_images(TaggedImageQuery query) override {
    return run(&QueryRunner::tagged_images, std::move(query));
  }
  io::Task<Result<Totals>> totals() override { return run(&QueryRunner::totals); }
  io::Task<Result<Repository>> repository(std::string name, Detail detail) override {
    return run(&QueryRunner::repository, std::move(name), detail);
  }
  io::Task<Result<Image>> image(std::string repository, std::string reference, Detail detail) override {
    return run(&QueryRunner::image, std::move(repository), std::move(reference), detail);
  }
  io::Task<Result<Page<Image>>> related(RelatedQuery query) override {
    return run(&QueryRunner::related, std::move(query));
  }
  io::Task<Result<std::vector<Referrer>>> referrers(std::string repository, std::string digest) override {
    return run(&QueryRunner::referrers, std::move(repository), std::move(digest));
  }
  io::Task<Result<AffectedImages>> affected(AffectedQuery query) override {
    return run(&QueryRunner::affected, std::move(query));
  }
  io::Task<Result<Overview>> overview(OverviewQuery query) override {
    return run(&QueryRunner::overview, std::move(query));
  }
  io::Task<Result<ExportPage>> export_page(ExportQuery query) override {
    return run(&QueryRunner::export_page, std::move(query));
  }

  io::Task<Result<Findings>> vulnerabilities(FindingQuery query) override {
    HANSA_CO_RETURN_IF_ERROR(check_texts({query.text, query.excluded}));
    HANSA_CO_TRY(Reports reports, co_await read_reports(query.image));
    Reports known;
    if (query.except) {
      HANSA_CO_TRY(known, co_await read_reports(*query.except));
    }
    Findings findings;
    std::function<Result<void>()> select = [&]() -> Result<void> {
      budget_.begin_query();
      HANSA_TRY(findings,
                select_findings(merged(std::exchange(reports, {})), merged(std::exchange(known, {})), query, budget_));
      return {};
    };
    HANSA_CO_RETURN_IF_ERROR(co_await shared_.pool.run_query(std::move(select)));
    co_return findings;
  }

 private:
  io::Task<Result<Reports>> read_reports(ManifestName image) {
    HANSA_CO_TRY(auto contents, co_await run(&QueryRunner::reports, std::move(image)));
    std::uint64_t bytes = 0;
    for (const scan::Content& content : contents) bytes += content.size;
    if (bytes > max_merged_report_bytes) {
      co_return make_error(ErrorCode::too_large, "the index has too many findings; ask for one platform by its digest");
    }
    auto reports = co_await io::with_deadline(max_query_time, read_all(std::move(contents)));
    if (reports || reports.error().code == ErrorCode::cancelled) co_return reports;
    shared_.log.warn("failed to read a scan report", {{"error", reports.error().message}});
    co_return make_error(ErrorCode::unavailable, "the report of the scan cannot be read; try again soon");
  }

  io::Task<Result<Reports>> read_all(std::vector<scan::Content> contents) {
    Reports reports;
    for (const scan::Content& content : contents) {
      HANSA_CO_TRY(auto report, co_await shared_.reports.read(content));
      reports.push_back(std::move(report));
    }
    co_return reports;
  }

  template <class T, class... Arguments>
  io::Task<Result<T>> run(Result<T> (QueryRunner::*method)(const Arguments&...), Arguments... arguments) {
    T answer;
    std::function<Result<void>()> query = [&]() -> Result<void> {
      HANSA_TRY(const IndexView index, shared_.index.view());
      budget_.begin_query();
      QueryRunner runner(index, shared_.catalog, shared_.scans != nullptr, caller_, shared_.read_sets, budget_);
      auto result = (runner.*method)(arguments...);
      if (!result && result.error().code == ErrorCode::corrupt) index.file->note_damage();
      HANSA_TRY(answer, std::move(result));
      return {};
    };
    // The index may have advanced since the session began, but it is never ahead of the view.
    const auto freshness = current_ ? catalog::Freshness::monotonic : catalog::Freshness::local;
    auto done = co_await shared_.catalog.read(freshness, shared_.pool.run_query(std::move(query)));
    if (!done) co_return for_client(std::move(done).error());
    co_return answer;
  }

  Error for_client(Error error) {
    switch (error.code) {
      case ErrorCode::not_found:
        if (current_) return error;
        return make_error(ErrorCode::unavailable, "not found, but the search index is not up to date; try again soon");
      case ErrorCode::corrupt:
        return make_error(ErrorCode::unavailable, "the search index is damaged and will be rebuilt; try again soon");
      case ErrorCode::io:
      case ErrorCode::internal:
        shared_.log.warn("failed to read the search index", {{"error", error.message}});
        return make_error(ErrorCode::unavailable, "the search index cannot be read; try again soon");
      default: return error;
    }
  }

  Shared& shared_;
  const Caller caller_;
  Budget budget_;
  const bool current_;
};

std::string owner_of(const std::string& secret) {
  return oci::Digest::compute(oci::Algorithm::sha256, as_bytes("search index " + secret)).hex();
}

class IndexService final : public Service {
 public:
  IndexService(const Ports& ports, const Options& options)
      : ports_(ports),
        reader_(ports.catalog, options.max_staleness),
        shared_{.index = {ports.disk, ports.clock, options.path, owner_of(options.secret)},
                .pool = {ports.clock, options.own_threads, options.on_query_thread},
                .read_sets = {},
                .log = ports.log,
                .catalog = ports.catalog,
                .scans = options.scans ? &ports.catalog : nullptr,
                .reports = scan::ReportReader(ports.plane)},
        indexer_(ports, shared_.index, options) {}

  void start(io::TaskScope& scope) override { indexer_.run(scope); }
  io::Task<void> stop() override { return indexer_.close(); }
  Status status() const override { return indexer_.status(); }
  io::Task<Result<io::PeerResponse>> serve_copy(std::string arguments) override {
    return indexer_.serve_copy(std::move(arguments));
  }
  bool has_scans() const override { return shared_.scans != nullptr; }
  io::Task<Result<io::Semaphore::Permit>> take_turn() override { return shared_.pool.take_turn(); }
  io::Task<Result<void>> compute(std::function<void()> work) override { return shared_.pool.run(std::move(work)); }

  io::Task<Result<std::unique_ptr<Session>>> open(auth::Access access) override {
    bool stale = false;
    auto read_head = [&stale](registry::ReadView& view) {
      stale = view.outage.has_value();
      return view.snapshot.mod_of(meta::head_key);
    };
    HANSA_CO_TRY(const meta::Revision newest_commit,
                 co_await reader_.read(catalog::all_records, registry::ReadMode::barrier_or_stale, read_head));
    HANSA_CO_TRY(const bool indexed, co_await indexer_.await(newest_commit));
    if (!indexed) ++late_sessions_;
    Caller caller{.access = std::move(access), .marks = {}};
    const auth::Identity& identity = caller.access.identity();
    // The subject of a token server's token is not the local user of the same name.
    if (!identity.anonymous() && identity.method != auth::Method::bearer) {
      HANSA_CO_TRY(caller.marks, accounts::Preferences(ports_.catalog).marks_of(identity.user));
    }
    co_return std::make_unique<IndexSession>(shared_, std::move(caller), ports_.clock, indexed && !stale);
  }

  Statistics statistics() const override {
    const auto table = shared_.index.table();
    Statistics statistics{.status = status(),
                          .repositories = table->repositories(),
                          .manifests = table->manifests(),
                          .incomplete_manifests = indexer_.incomplete_manifests(),
                          .late_sessions = late_sessions_};
    shared_.pool.add_statistics(statistics);
    return statistics;
  }

 private:
  const Ports ports_;
  registry::ConsistentReader reader_;
  Shared shared_;
  Indexer indexer_;
  std::atomic<std::uint64_t> late_sessions_ = 0;
};

}  // namespace

std::unique_ptr<Service> make_service(Ports ports, Options options) {
  return std::make_unique<IndexService>(ports, options);
}

}  // namespace hansa::search
