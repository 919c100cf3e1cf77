// HeapTrimmer returns the free pages of the heap to the kernel. glibc keeps an arena for each of many threads and
// shrinks an arena only from its end, so without it a server's memory would be the sum of the peaks of all arenas.
//
// Thread safety: not thread-safe. A trim locks each arena in turn, so it must not run on an event loop.
#pragma once

#include <chrono>

#include "base/io/clock.h"

namespace hansa::server {

inline constexpr io::Duration heap_trim_interval = std::chrono::seconds(15);

class HeapTrimmer {
 public:
  explicit HeapTrimmer(io::MonotonicTime now) : last_trim_(now) {}

  // Trims the heap unless the last trim was less than heap_trim_interval ago.
  void trim_if_due(io::MonotonicTime now);

 private:
  io::MonotonicTime last_trim_;
};

}  // namespace hansa::server
