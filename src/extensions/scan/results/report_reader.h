// ReportReader loads the findings of a scan from the blob plane, and keeps recently used reports in memory. A report
// that a newer one has replaced stays readable for the grace period of garbage collection.
//
// Thread safety: read() may be called concurrently from any executor. The plane must outlive the reader.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <unordered_map>

#include "base/io/semaphore.h"
#include "base/mutex.h"
#include "extensions/scan/results/records.h"
#include "registry/plane/whole_blob.h"

namespace hansa::scan {

inline constexpr std::size_t default_report_cache_bytes = 32 * 1024 * 1024;  // Counted in stored bytes.
inline constexpr std::size_t max_concurrent_report_loads = 4;

class ReportReader {
 public:
  explicit ReportReader(registry::BlobPlane& plane, std::size_t cache_bytes = default_report_cache_bytes)
      : plane_(plane), cache_bytes_(cache_bytes) {}

  // Returns the report that Summary::report names. Fails with ErrorCode::unavailable, too_many, corrupt or cancelled.
  io::Task<Result<std::shared_ptr<const Report>>> read(Content report);

 private:
  struct Entry {
    Content content;
    std::shared_ptr<const Report> report;
  };
  std::shared_ptr<const Report> find(const oci::Digest& digest);
  void remember(Entry entry);

  registry::BlobPlane& plane_;
  const std::size_t cache_bytes_;
  io::Semaphore loads_{"reading scan reports", max_concurrent_report_loads};
  Mutex mutex_;
  std::list<Entry> recent_ HANSA_GUARDED_BY(mutex_);  // The most recently used report is first.
  std::unordered_map<oci::Digest, std::list<Entry>::iterator> by_digest_ HANSA_GUARDED_BY(mutex_);
  std::size_t bytes_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::scan
