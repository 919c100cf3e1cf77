// Translates the state of a node into the figures of the metrics.
#pragma once

#include "base/metrics/server_metrics.h"
#include "host/node/node.h"

namespace hansa::server {

// Leaves the figures of the listener, the certificates and the managed etcd at their defaults.
metrics::NodeNumbers node_numbers(node::Node& node);

}  // namespace hansa::server
