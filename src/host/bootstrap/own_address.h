// Finds the address at which the other nodes on a bucket reach this one, so that all can use the same configuration.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "host/config/config.h"

namespace hansa::bootstrap {

// What the machine knows about its network. Addresses are numeric and have no brackets.
struct NetworkFacts {
  std::set<std::string> interfaces;
  std::string default_route;  // The source address of the default route, or empty.
  std::function<std::vector<std::string>(const std::string& host)> resolve;  // Blocks.
};
NetworkFacts network_facts();

struct OwnAddress {
  std::string url;   // For clients.
  std::string peer;  // host:port
};

// The host is the first of these: cluster.node.peer, the entry of cluster.members that names this listener,
// http.address, the address of the default route, that of any interface, and loopback. `port` is
// the one that the client listener has.
OwnAddress own_address(const config::Config& config, std::uint16_t port, const NetworkFacts& network);

}  // namespace hansa::bootstrap
