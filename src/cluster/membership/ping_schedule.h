// Decides which members HeartbeatMonitor pings in one round. A node with at most max_fan_out peers pings all of them.
// With more, it pings the few that have waited longest, and fills the round with those whose state matters now.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/io/peer_network.h"

namespace hansa::cluster {

// The pings of a round that go to the members in turn. The rest of max_fan_out goes to urgent ones, if there are any.
inline constexpr std::size_t rotating_pings = 4;

// From the most urgent to the least.
enum class PingUrgency : std::uint8_t {
  // The member is new to this node, has restarted, or its liveness lease has ended or begun. This happens once per such
  // event, so it is exempt from the limit, and a starting node knows all members after one round.
  record_changed,
  in_doubt,  // Another node has seen the member in another state than this one has.
  followed,  // A request on this node depends on the member.
  failing,   // The member has stopped responding a moment ago.
  routine,
};

struct PingCandidate {
  io::NodeId id;
  PingUrgency urgency = PingUrgency::routine;
  std::uint64_t last_round = 0;  // The round in which it was last pinged.
  std::uint64_t order = 0;       // Breaks ties. It differs between nodes, so that they do not all ping the same member.
};

// Returns the members to ping. `peers` counts all other members, and `candidates` are those with no ping in flight.
std::vector<io::NodeId> choose_pings(std::vector<PingCandidate> candidates, std::size_t peers);

// Returns the most rounds that a member is omitted between two pings, which is 0 in a small cluster.
std::uint64_t max_skipped_rounds(std::size_t peers);

}  // namespace hansa::cluster
