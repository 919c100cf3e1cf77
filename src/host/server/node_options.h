// Translates a configuration into the options of a node and of its listener.
#pragma once

#include <chrono>

#include "host/config/config.h"
#include "host/node/node.h"
#include "host/server/extension.h"
#include "host/server/open_files.h"
#include "net/http/server/server.h"

namespace hansa::server {

// Returns the node's options, including what the extensions add in ExtensionType::configure_node. `server` is null if
// the node runs for a command and not in a server.
Result<node::Options> node_options(const config::Config& config, const SystemPorts* server);

inline constexpr io::Duration abandoned_request_timeout = std::chrono::seconds(1);

// Returns the settings of the listener for clients, on a store node and on a cache node.
inline http::ServerOptions listener_options(const config::Http& http, const EffectiveLimits& limits) {
  http::ServerOptions options;
  // As in zot, "0.0.0.0" includes all IPv6 addresses.
  options.address = http.address == "0.0.0.0" ? "" : http.address;
  options.port = http.port;
  options.tls = http.tls;
  options.trusted_proxies = http.trusted_proxies;
  options.limits.drain_timeout = http.shutdown_timeout;
  options.limits.transfer_timeout = http.transfer_timeout;
  options.limits.min_progress = http::client_min_progress;
  options.limits.abandoned_timeout = abandoned_request_timeout;
  options.limits.connections = limits.limits.connections;
  options.limits.connections_per_client = limits.limits.connections_per_client;
  options.limits.files = limits.connection_files;
  return options;
}

}  // namespace hansa::server
