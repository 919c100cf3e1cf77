#include "host/server/heap_trimmer.h"

#include <malloc.h>

#include <cstdlib>

namespace hansa::server {

void limit_heap_arenas(std::size_t cores) {
  constexpr std::size_t arenas_per_core = 2;
  if (std::getenv("MALLOC_ARENA_MAX") == nullptr) ::mallopt(M_ARENA_MAX, static_cast<int>(cores * arenas_per_core));
}

void HeapTrimmer::trim_if_due(io::MonotonicTime now) {
  if (now - last_trim_ < heap_trim_interval) return;
  last_trim_ = now;
  ::malloc_trim(0);
}

}  // namespace hansa::server
