// ReportReader loads the findings of a scan from the blob plane, and keeps recently used reports in memory. A report
// that a newer one has replaced stays readable for the grace period of garbage collection.
//
// Thread safety: read() may be called concurrently from any executor. The plane must outlive the reader.
#pragma once

#include <cstddef>
#include <memory>

#include "base/io/semaphore.h"
#include "base/lru.h"
#include "extensions/scan/results/records.h"
#include "registry/plane/whole_blob.h"

namespace hansa::scan {

inline constexpr std::size_t default_report_cache_bytes = 32 * 1024 * 1024;  // Counted in stored bytes.
inline constexpr std::size_t max_concurrent_report_loads = 4;

class ReportReader {
 public:
  explicit ReportReader(registry::BlobPlane& plane, std::size_t cache_bytes = default_report_cache_bytes)
      : plane_(plane), recent_({.weight = cache_bytes}) {}

  // Returns the report that Summary::report names. Fails with ErrorCode::unavailable, too_many, corrupt or cancelled.
  io::Task<Result<std::shared_ptr<const Report>>> read(Content report);

 private:
  registry::BlobPlane& plane_;
  io::Semaphore loads_{"reading scan reports", max_concurrent_report_loads};
  LruCache<oci::Digest, const Report> recent_;
};

}  // namespace hansa::scan
