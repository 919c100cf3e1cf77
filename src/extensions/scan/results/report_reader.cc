#include "extensions/scan/results/report_reader.h"

#include <chrono>
#include <utility>

#include "base/io/wait.h"
#include "catalog/internal_repository.h"

namespace hansa::scan {
namespace {

constexpr io::Duration max_report_wait = std::chrono::seconds(30);

}  // namespace

io::Task<Result<std::shared_ptr<const Report>>> ReportReader::read(Content report) {
  if (auto cached = recent_.find(report.digest)) co_return cached;
  HANSA_CO_TRY(const auto permit, co_await loads_.take(max_report_wait));
  if (auto cached = recent_.find(report.digest)) co_return cached;
  auto stored = co_await read_whole_blob(plane_, catalog::internal_repository(), report.digest, max_report_bytes);
  // A caller must not take a lost report for a missing image.
  if (!stored && stored.error().code == ErrorCode::not_found) {
    co_return make_error(ErrorCode::unavailable, "the scan report is unavailable; the next scan stores it again");
  }
  if (!stored) co_return std::move(stored).error();
  auto decode = [&stored] { return decode_report(*stored); };
  HANSA_CO_TRY(Report decoded, co_await io::blocking(io::Pool::metadata, std::move(decode)));
  auto shared = std::make_shared<const Report>(std::move(decoded));
  recent_.put(report.digest, shared, report.size);
  co_return shared;
}

}  // namespace hansa::scan
