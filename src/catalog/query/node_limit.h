// The limit on node records. Snapshot::nodes() reads no more, so a registration beyond it must be refused.
#pragma once

#include <cstddef>
#include <string>

#include "base/result.h"

namespace hansa::catalog {

// Includes the records of members with disks that have left, which are never removed.
inline constexpr std::size_t max_node_records = 10'000;

// Fails with ErrorCode::denied if a cluster with this many node records cannot take a new node.
inline Result<void> check_node_limit(std::size_t records) {
  if (records < max_node_records) return {};
  return make_error(ErrorCode::denied, "the cluster has " + std::to_string(records) +
                                           " present and former members, which is the limit; start this node with the "
                                           "data directory of a former member, or restore a backup into a new cluster");
}

}  // namespace hansa::catalog
