// Finds etcd's leader, and moves the leadership off a slow member. A move needs neither a commit nor a lease, because
// both would have to pass the slow leader. Every node computes the same successor, and only that one asks for the move.
// See docs/design/health.md.
//
// Thread safety: the functions are pure, and LeaderMover is not thread-safe.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/io/peer_records.h"
#include "cluster/managed_etcd/plan.h"

namespace hansa::managed_etcd {

// The leadership stays for this long after any node has moved it.
inline constexpr io::Duration min_leader_move_interval = std::chrono::minutes(1);
inline constexpr io::Duration leader_move_retry_delay = std::chrono::seconds(5);

// Clears `leader` in a voter whose term has ended. One with a frozen disk never learns of the next election.
void drop_outdated_leaders(std::vector<Voter>& voters);

// Returns the voter that should replace a slow leader, or null if the leader is not slow or no other is fit.
const Voter* successor_of_slow_leader(const ClusterState& cluster, const io::PeerRecords::Map& records);

// Returns the client URLs of the slow voters, or none if no other voter responds.
std::vector<std::string> slow_endpoints(const ClusterState& cluster, const io::PeerRecords::Map& records);

struct LeaderMove {
  Voter from;
  std::uint64_t to = 0;
};

class LeaderMover {
 public:
  // Takes the result of a poll, and returns the move that the node `self` should ask for now.
  std::optional<LeaderMove> next(const ClusterState& cluster, const io::PeerRecords::Map& records,
                                 const std::string& self, io::MonotonicTime now);

 private:
  std::optional<Voter> leader_;  // The last one that a poll has shown.
  io::MonotonicTime not_before_;
};

}  // namespace hansa::managed_etcd
