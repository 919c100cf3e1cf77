// Decides the next change to the managed etcd cluster. The functions are pure. They take the state of etcd's members,
// the voter registrations and the Hansa nodes, and return at most one step. See docs/design/membership.md.
//
// The rules are:
//
//  - Only one change is in progress at a time. No member is added while there is a learner.
//  - If a node requests a new registration, its old member is removed first. That member has lost its data, so its vote
//    must not count (H3).
//  - A voter is removed only if the other responding voters form a quorum of the current membership and number at least
//    two (or are all that remain). One of two voters is removed only while both respond.
//  - A learner is promoted only if it responds, has caught up with the leader, and its node has recorded that its
//    data equals the leader's (learner_check.h).
//  - The member of a permanently removed node is removed.
//  - The voter of a dead node is replaced if another node is waiting: at once if a live node has its address, and
//    otherwise after a long time. It is removed first, because etcd adds no member while a voter is unreachable.
//  - A surplus voter is removed once all voters respond, from the zone that has the most voters.
//  - If a waiting node's zone has at least two voters fewer than another zone, the node is added while all voters
//    respond. The previous rule then removes a voter, so the voters spread over the zones and never become fewer.
//  - A learner that has not responded for a long time is removed.
//  - The next node to be added is from the zone with the fewest voters, and among those it has waited longest.
//  - A cluster of two nodes stays at two voters and is reported as degraded.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/managed_etcd/voter_registration.h"

namespace hansa::managed_etcd {

inline constexpr std::uint64_t promote_lag = 1000;  // The most Raft entries that a learner may lag when it is promoted.

struct Voter {  // A member of etcd: a voter or a learner.
  std::uint64_t id = 0;
  std::string name;  // The node id; empty if the member has never started.
  std::string peer_url = {};
  std::string client_url = {};  // Empty if the member has never started.
  bool learner = false;
  bool responding = false;  // Whether it responded to the latest status request and has neither stalled nor diverged.
  bool unresponsive_too_long = false;  // Whether it has been silent for the repair delay and copy_allowance().
  bool leader = false;                 // This and the following fields come from the member's own status.
  std::uint64_t applied = 0;           // The applied Raft index.
  std::uint64_t db_size = 0;           // The size of the database file in bytes.
  bool has_leader = false;  // Whether it knows a leader, which shows that it is in contact with the other voters.
  bool unresponsive_for_a_while = false;  // Whether it has not responded for longer than `stuck_delay`.
  std::uint64_t term = 0;                 // Its Raft term.
  std::string version = {};               // Such as "3.4.23".
};

struct VoterNode {  // A node of the Hansa cluster.
  std::string id;
  bool active = false;
  bool alive = false;
  // Whether it was permanently removed from the cluster.
  bool gone = false;
  bool dead_too_long = false;  // Whether it has been dead for longer than the repair delay.
  std::string address = {};    // Its peer address.
  std::string zone = {};       // Empty if it has none, in which case it shares a zone with no other node.
};

// The input of the planner.
struct ClusterState {
  // The configured number of voters.
  std::size_t wanted = 3;
  std::uint64_t leader_applied = 0;
  std::vector<Voter> voters;
  std::vector<VoterNode> nodes;
  std::vector<RegistrationEntry> registrations;
  bool rewound = false;  // Whether Hansa's alarm "rewound" is raised: etcd has gone back to an earlier state.
};

struct VoterStep {
  enum class Kind : std::uint8_t { none, add, promote, remove };
  Kind kind = Kind::none;
  std::uint64_t member = 0;  // The etcd member to promote or remove.
  std::string node;          // For `add`, the node whose registration is granted.
};

// Returns the next step, or a step of Kind::none if there is nothing to do.
VoterStep next_step(const ClusterState& cluster);
// Returns a description of each problem for the operator. The result is empty if the voters are healthy.
std::vector<std::string> degraded(const ClusterState& cluster);
// Returns the version of the oldest etcd among the voters, or an empty string unless all voters have reported theirs.
std::string oldest_voter_version(const ClusterState& cluster);
// Returns true if etcd keeps its quorum without the voter of `node`.
bool may_stop(const ClusterState& cluster, const std::string& node);

// Says whether a node votes in etcd as it should. Both texts are empty if it does, or if it is not needed as a voter.
// `wait` is the end of a sentence that begins with "this node", and `error` is a complete clause.
struct VoterDuty {
  std::string wait = {};   // Not empty if the node should vote, but does not or has not caught up.
  std::string error = {};  // Not empty if the other voters have a quorum in which its voter takes no part.
  bool down = false;       // It is a voter whose etcd does not respond or, before the first poll, does not run.
};
VoterDuty duty_of(const ClusterState& cluster, const std::string& node);

// Returns the voter of `node` if it should retire its data and join as a new member although its etcd runs, and
// otherwise null. That requires that the alarm "rewound" is raised, the other voters have a quorum, and this voter has
// been unresponsive for `stuck_delay`. Its log then probably has entries that the others have lost, so it can never
// follow them (H3). Without the alarm the voter is left alone, because its failure may be the only sign of such a loss.
const Voter* stuck_voter(const ClusterState& cluster, const std::string& node);

// Returns true if the running member at `peer_url` is silent although the cluster has a quorum. Its node then causes a
// Raft entry, because etcd 3.6.9 has hung at its start.
bool may_await_entry(const ClusterState& cluster, const std::string& peer_url);

}  // namespace hansa::managed_etcd
