#include "host/server/heap_trimmer.h"

#include <malloc.h>

namespace hansa::server {

void HeapTrimmer::trim_if_due(io::MonotonicTime now) {
  if (now - last_trim_ < heap_trim_interval) return;
  last_trim_ = now;
  ::malloc_trim(0);
}

}  // namespace hansa::server
