// The metrics of the vulnerability scanner (docs/reference/metrics.md).
#pragma once

#include "base/metrics/metrics.h"

namespace hansa::scan {
struct Ports;
}

namespace hansa::server {

// `ports` must outlive the last scrape.
void add_scan_metrics(metrics::Registry& registry, const scan::Ports& ports, bool has_trivy);

}  // namespace hansa::server
