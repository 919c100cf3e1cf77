// The metrics of search (docs/reference/metrics.md).
#pragma once

#include "base/metrics/metrics.h"
#include "extensions/search/service.h"

namespace hansa::server {

// Exports the figures of `search` at each scrape. It must outlive the last scrape.
void add_search_metrics(metrics::Registry& registry, const search::Service& search);

}  // namespace hansa::server
