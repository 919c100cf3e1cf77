// Translates the state of a node into the figures of the metrics.
#pragma once

#include "base/metrics/metrics.h"
#include "base/metrics/server_metrics.h"
#include "host/node/node.h"

namespace hansa::server {

// Leaves the figures of the listener, the certificates and the managed etcd at their defaults.
metrics::NodeNumbers node_numbers(node::Node& node);

// Adds the memory and the CPU time of this process, under the names that Prometheus's client libraries use. Child
// processes, such as the managed etcd and trivy, are not counted.
void add_process_metrics(metrics::Registry& registry);

// Sets the metrics of the background jobs. Call it before a scrape.
void export_jobs(catalog::Catalog& catalog, metrics::Registry& registry);

}  // namespace hansa::server
