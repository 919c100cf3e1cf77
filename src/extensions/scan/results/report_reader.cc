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
  if (auto cached = find(report.digest)) co_return cached;
  HANSA_CO_TRY(const auto permit, co_await loads_.take(max_report_wait));
  if (auto cached = find(report.digest)) co_return cached;
  auto stored = co_await read_whole_blob(plane_, catalog::internal_repository(), report.digest, max_report_bytes);
  // A caller must not take a lost report for a missing image.
  if (!stored && stored.error().code == ErrorCode::not_found) {
    co_return make_error(ErrorCode::unavailable, "the scan report is unavailable; the next scan stores it again");
  }
  if (!stored) co_return std::move(stored).error();
  auto decode = [&stored] { return decode_report(*stored); };
  HANSA_CO_TRY(Report decoded, co_await io::blocking(io::Pool::metadata, std::move(decode)));
  auto shared = std::make_shared<const Report>(std::move(decoded));
  remember({report, shared});
  co_return shared;
}

std::shared_ptr<const Report> ReportReader::find(const oci::Digest& digest) {
  const MutexLock lock(mutex_);
  const auto found = by_digest_.find(digest);
  if (found == by_digest_.end()) return nullptr;
  recent_.splice(recent_.begin(), recent_, found->second);
  return found->second->report;
}

void ReportReader::remember(Entry entry) {
  const MutexLock lock(mutex_);
  if (entry.content.size > cache_bytes_ || by_digest_.contains(entry.content.digest)) return;
  bytes_ += entry.content.size;
  recent_.push_front(std::move(entry));
  by_digest_.emplace(recent_.front().content.digest, recent_.begin());
  while (bytes_ > cache_bytes_) {
    bytes_ -= recent_.back().content.size;
    by_digest_.erase(recent_.back().content.digest);
    recent_.pop_back();
  }
}

}  // namespace hansa::scan
