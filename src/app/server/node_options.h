// Translates a configuration into the options of a node.
#pragma once

#include "host/config/config.h"
#include "host/node/node.h"

namespace hansa::server {

node::Options node_options(const config::Config& config);

}  // namespace hansa::server
