// The key "role" and the section "cache", which make a process a cache node.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "base/io/time.h"
#include "host/config/check.h"
#include "host/config/reader.h"

namespace hansa::config {

struct CacheNode {
  std::string join;       // A valid join URL, or empty if the command line must supply it.
  std::string url;        // A valid URL, or empty if the node finds its own address.
  std::string cacert;     // A path, or empty for the system's authorities.
  std::string peer_name;  // Empty means the host of each node's URL.
  bool discover_stores = true;
  io::Duration stop_delay = std::chrono::seconds(5);
  bool operator==(const CacheNode&) const = default;
};

// Returns nullopt for a store node. For a cache node, it reports the keys that only a store node can honour as errors.
std::optional<CacheNode> read_cache_node(const Reader& in, Problems& problems);

}  // namespace hansa::config
