// Translates a configuration into the options of a node.
#pragma once

#include "host/config/config.h"
#include "host/node/node.h"
#include "host/server/extension.h"

namespace hansa::server {

// The result has the parts of the extensions. `server` is null for the node of a command.
Result<node::Options> node_options(const config::Config& config, const SystemPorts* server);

}  // namespace hansa::server
