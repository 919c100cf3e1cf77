// The rules that keep the background work of a node from growing with the number of members
// (docs/design/scalability.md).
// They change nothing in a cluster of at most small_cluster_members.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/io/clock.h"
#include "cluster/membership/membership.h"

namespace hansa::cluster {

inline constexpr std::size_t small_cluster_members = 10;
// The most peers that a node addresses at once with a message that need not reach all of them.
inline constexpr std::size_t max_fan_out = small_cluster_members - 1;

// Stretches the interval of work that a node does for each member, or that each member causes on every node, so that
// its rate on one node is no higher than in a cluster of small_cluster_members. For example, 2 s stays 2 s up to 10
// members, and becomes 10 s with 50.
constexpr io::Duration scaled_interval(io::Duration interval, std::size_t members) {
  return interval * static_cast<std::int64_t>(std::max(members, small_cluster_members)) /
         static_cast<std::int64_t>(small_cluster_members);
}

// Returns all members other than `self`, or max_fan_out of them if there are more. Consecutive values of `turn` go
// through all of them, and each node begins at another place. The pointers are valid as long as `members` is.
std::vector<const MemberState*> some_peers(const MemberList& members, const io::NodeId& self, std::uint64_t turn);

}  // namespace hansa::cluster
