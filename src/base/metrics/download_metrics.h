// The metrics of downloads, which store nodes and cache nodes have in common (docs/reference/metrics.md).
#pragma once

#include "base/io/traffic.h"
#include "base/metrics/metrics.h"

namespace hansa::metrics {

// Copies the current figures of `traffic` into `registry`. Call it before each scrape. It is thread-safe.
void export_downloads(Registry& registry, const io::Traffic& traffic);

}  // namespace hansa::metrics
