// DiskProbe writes a small file to the cache every few seconds. It reports a disk that fails, is full or hangs as the
// problem `cache_disk_failing` (base/io/problems.h), and notices its recovery also while no client pulls.
//
// Thread safety: run the task on one executor. is_hung() is thread-safe.
#pragma once

#include <atomic>

#include "base/io/problems.h"
#include "store/blob/cache/cache.h"

namespace hansa::cache {

class DiskProbe {
 public:
  // The arguments must outlive this object.
  DiskProbe(blob::Cache& cache, io::Clock& clock, Logger& log);

  // Runs until it is cancelled.
  io::Task<void> keep_probing();
  // Returns true if a probe has been waiting for so long that requests must not use the disk.
  bool is_hung() const;

 private:
  io::Task<void> probe();

  blob::Cache& cache_;
  io::Clock& clock_;
  Logger& log_;
  std::atomic<io::MonotonicTime> began_at_;  // Of the latest probe.
  std::atomic<bool> is_running_ = false;
  const problems::Watch watch_;
};

}  // namespace hansa::cache
