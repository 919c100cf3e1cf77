// HeapTrimmer returns the free pages of the heap to the kernel. glibc keeps an arena for each of many threads and
// shrinks an arena only from its end, so without it a server's memory would be the sum of the peaks of all arenas.
//
// Thread safety: not thread-safe. A trim locks each arena in turn, so it must not run on an event loop.
#pragma once

#include <chrono>
#include <cstddef>

#include "base/io/clock.h"

namespace hansa::server {

inline constexpr io::Duration heap_trim_interval = std::chrono::seconds(15);

// Gives the heap two arenas per core, so that the worker threads reuse each other's free memory. glibc would allow
// eight per core, whatever the CPU quota. It has no effect if MALLOC_ARENA_MAX is set.
// Call it before the first thread starts.
void limit_heap_arenas(std::size_t cores);

class HeapTrimmer {
 public:
  explicit HeapTrimmer(io::MonotonicTime now) : last_trim_(now) {}

  // Trims the heap unless the last trim was less than heap_trim_interval ago.
  void trim_if_due(io::MonotonicTime now);

 private:
  io::MonotonicTime last_trim_;
};

}  // namespace hansa::server
