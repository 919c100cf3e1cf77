// Translates a configuration into the options of a node.
#pragma once

#include "config/config.h"
#include "node/node.h"

namespace hansa::server {

node::Options node_options(const config::Config& config);

}  // namespace hansa::server
