// The memory and the CPU time of this process, under the names that Prometheus's client libraries use.
#pragma once

#include "base/metrics/metrics.h"

namespace hansa::server {

// Child processes, such as the managed etcd and trivy, are not counted.
void add_process_metrics(metrics::Registry& registry);

}  // namespace hansa::server
