#include "extensions/migrate/zot/download_counts.h"

#include <memory>
#include <utility>

#include "catalog/plan/counter_plan.h"
#include "extensions/migrate/zot/repo_meta.h"

namespace hansa::importer::zot {
namespace {

constexpr std::uint64_t records_per_progress_line = 1000;

io::Task<Result<void>> import_record(catalog::Catalog& catalog, Record record, DownloadCountReport& report,
                                     Logger& log) {
  const auto name = oci::RepositoryName::parse(record.key);
  auto counts = decode_download_counts(record.value);
  if (!name || !counts) {
    ++report.malformed;
    log.warn("skipped a malformed record of zot's download counts",
             {{"repository", record.key}, {"error", name ? counts.error().message : name.error().message}});
    co_return {};
  }
  if (counts->empty()) co_return {};
  const auto shared = std::make_shared<const catalog::PullCounts>(*std::move(counts));
  catalog::Planner plan = [name = *name, shared](const catalog::Planning& planning) {
    return catalog::plan_import_pulls(planning, name, *shared);
  };
  HANSA_CO_TRY(auto submitted, co_await catalog.submit(plan, catalog::Weight::heavy));
  if (!submitted.changed) co_return {};
  while (submitted.changed) {
    HANSA_CO_TRY(submitted, co_await catalog.submit(plan, catalog::Weight::heavy));
  }
  ++report.repositories;
  for (const auto& [reference, count] : *shared) report.downloads += reference.starts_with(':') ? 0 : count.pulls;
  co_return {};
}

}  // namespace

io::Task<Result<DownloadCountReport>> import_download_counts(catalog::Catalog& catalog, RecordSource& source,
                                                             std::string source_id, Logger& log) {
  DownloadCountReport report;
  HANSA_CO_TRY(report.imported_earlier, catalog.read(catalog::pulls_were_imported, source_id));
  if (report.imported_earlier) co_return report;
  std::uint64_t seen = 0;
  while (true) {
    HANSA_CO_TRY(auto records, co_await source.next());
    if (records.empty()) break;
    for (Record& record : records) {
      HANSA_CO_RETURN_IF_ERROR(co_await import_record(catalog, std::move(record), report, log));
      if (++seen % records_per_progress_line == 0) {
        log.info("importing zot's download counts", {{"source", source.location()}, {"repositories", seen}});
      }
    }
  }
  catalog::Planner finish = [source_id](const catalog::Planning& planning) {
    return catalog::plan_finish_pull_import(planning, source_id);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(finish)));
  co_return report;
}

}  // namespace hansa::importer::zot
