// Connects the web UI (api/ui) to the configuration, and provides the status of mirrors and garbage collection for it.
#pragma once

#include <vector>

#include "api/route.h"
#include "config/config.h"
#include "node/node.h"

namespace hansa::server {

// `node` must outlive the routes. They copy what they need of `config`.
std::vector<api::Route> ui_routes(node::Node& node, const config::Config& config);

}  // namespace hansa::server
