#include "app/process_metrics.h"

#include <time.h>
#include <unistd.h>

#include <cstdint>
#include <fstream>

namespace hansa::server {

void add_process_metrics(metrics::Registry& registry) {
  registry.before_scrape([&registry] {
    if (timespec used{}; ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used) == 0) {
      registry.counter("process_cpu_seconds_total", "User and system CPU time of this process in seconds")
          .advance_to(static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9);
    }
    // The kernel produces this file from counters, so reading it does not block.
    std::uint64_t mapped_pages = 0;
    std::uint64_t resident_pages = 0;
    if (std::ifstream statm("/proc/self/statm"); statm >> mapped_pages >> resident_pages) {
      registry.gauge("process_resident_memory_bytes", "Resident memory of this process in bytes")
          .set(static_cast<double>(resident_pages) * static_cast<double>(::sysconf(_SC_PAGESIZE)));
    }
  });
}

}  // namespace hansa::server
