// Connects the web UI (api/ui) to the configuration, and provides the status of mirrors and garbage collection for it.
#pragma once

#include <vector>

#include "host/api/route.h"
#include "host/config/config.h"
#include "host/node/node.h"

namespace hansa::server {

// `node` must outlive the routes. They copy what they need of `config`.
std::vector<api::Route> ui_routes(node::Node& node, const config::Config& config);

}  // namespace hansa::server
