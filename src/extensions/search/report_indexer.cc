#include "extensions/search/report_indexer.h"

#include <cstdint>
#include <memory>
#include <utility>

#include "base/io/wait.h"
#include "catalog/jobs/parallel.h"
#include "extensions/search/content_loader.h"
#include "extensions/search/index_writer.h"

namespace hansa::search {
namespace {

// Keeps the first report, and as many more as fit into max_step_bytes.
void limit_report_bytes(std::vector<UnreadReport>& reports) {
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < reports.size(); ++i) {
    bytes += reports[i].content.size;
    if (i > 0 && bytes > max_step_bytes) return reports.resize(i);
  }
}

}  // namespace

io::Task<Result<bool>> ReportIndexer::read_new(io::Duration timeout) {
  Listing listing = [](ReportRows& rows) { return rows.untried(max_step_keys); };
  HANSA_CO_TRY(const Outcome outcome, co_await read_batch(std::move(listing), timeout));
  co_return outcome.tried > 0;
}

io::Task<Result<bool>> ReportIndexer::retry(io::Duration timeout) {
  Listing listing = [now = ports_.catalog.wall_time()](ReportRows& rows) {
    return rows.due_retries(instant_of(now), instant_of(now + max_retry_delay), max_step_keys);
  };
  HANSA_CO_TRY(const Outcome outcome, co_await read_batch(std::move(listing), timeout));
  co_return outcome.read > 0;
}

io::Task<Result<ReportIndexer::Outcome>> ReportIndexer::read_batch(Listing listing, io::Duration timeout) {
  std::vector<UnreadReport> batch;
  std::function<Result<void>(ReportRows&)> list = [&](ReportRows& rows) -> Result<void> {
    HANSA_TRY(batch, listing(rows));
    return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await write(std::move(list)));
  limit_report_bytes(batch);
  Outcome outcome{.tried = batch.size()};
  if (batch.empty()) co_return outcome;

  std::vector<std::shared_ptr<const scan::Report>> reports(batch.size());
  const io::MonotonicTime deadline = ports_.clock.monotonic() + timeout;
  jobs::Step read_one = [&](std::size_t i) -> io::Task<Result<void>> {
    const io::Duration left = deadline - ports_.clock.monotonic();
    if (left <= io::Duration::zero()) co_return {};
    auto report = co_await io::with_deadline(left, reader_.read(batch[i].content));
    if (report) {
      reports[i] = *std::move(report);
      ++outcome.read;
    } else if (report.error().code == ErrorCode::cancelled) {
      co_return report.error();
    } else {
      ports_.log.debug("failed to read a scan report for the search index; retrying later",
                       {{"digest", batch[i].content.digest.text()}, {"error", report.error().message}});
    }
    co_return {};
  };
  HANSA_CO_RETURN_IF_ERROR(
      co_await jobs::run_parallel(batch.size(), scan::max_concurrent_report_loads, std::move(read_one)));

  std::function<Result<void>(ReportRows&)> store = [&](ReportRows& rows) -> Result<void> {
    for (std::size_t i = 0; i < batch.size(); ++i) {
      const auto report = std::exchange(reports[i], nullptr);  // Even destroying it would stall an event loop.
      HANSA_RETURN_IF_ERROR(
          report ? rows.put(batch[i].content, *report)
                 : rows.postpone(batch[i].content, next_retry(ports_.catalog.wall_time(), batch[i].attempts)));
    }
    return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await write(std::move(store)));
  co_return outcome;
}

io::Task<Result<void>> ReportIndexer::write(std::function<Result<void>(ReportRows&)> change) {
  auto transaction = [&] {
    auto written = index_.write([&change](IndexFile& file) -> Result<Table::Changes> {
      ReportRows rows(file.writer());
      HANSA_RETURN_IF_ERROR(change(rows));
      return Table::Changes();
    });
    if (!written && written.error().code == ErrorCode::corrupt) index_.note_damage();
    return written;
  };
  co_return co_await thread_.run(std::move(transaction));
}

}  // namespace hansa::search
