// Translates the state of a node into the figures of the metrics.
#pragma once

#include "metrics/server_metrics.h"
#include "node/node.h"

namespace hansa::server {

// Leaves the figures of the listener, the certificates and the managed etcd at their defaults.
metrics::NodeNumbers node_numbers(node::Node& node);

}  // namespace hansa::server
