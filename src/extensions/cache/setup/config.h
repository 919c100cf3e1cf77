// The key "role" and the section "cache", which make a process a cache node. They are stored in Config::extensions as
// CacheNode.
#pragma once

#include <cstdint>
#include <string>

#include "host/config/feature.h"

namespace hansa::config {

// A size, or a share of a disk. At most one member is not zero.
struct FreeSpace {
  std::uint64_t bytes = 0;
  std::uint64_t percent = 0;
  bool operator==(const FreeSpace&) const = default;
};

struct CacheNode {
  std::string join;          // A valid join URL, or empty if the command line must supply it.
  std::string url;           // A valid URL, or empty if the node finds its own address.
  std::string cacert;        // A path, or empty for the system's authorities.
  std::string peer_cacert;   // A path, or empty for the same authorities as `cacert`.
  std::string peer_name;     // Empty means the host of each node's URL.
  FreeSpace min_free_space;  // Zero means the default of blob::CacheOptions.
  bool discover_stores = true;
  io::Duration stop_delay = std::chrono::seconds(5);
  bool operator==(const CacheNode&) const = default;
};

extern const Feature cache_feature;

}  // namespace hansa::config
