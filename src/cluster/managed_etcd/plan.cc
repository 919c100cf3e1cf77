#include "cluster/managed_etcd/plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "catalog/plan/member_plan.h"
#include "store/meta/etcd/rules.h"

namespace hansa::managed_etcd {
namespace {

using Kind = VoterStep::Kind;

const VoterNode* node_of(const ClusterState& cluster, const std::string& id) {
  const auto found = std::ranges::find(cluster.nodes, id, &VoterNode::id);
  return found == cluster.nodes.end() ? nullptr : &*found;
}

const RegistrationEntry* registration_of(const ClusterState& cluster, const std::string& node) {
  const auto found = std::ranges::find(cluster.registrations, node, &RegistrationEntry::node);
  return found == cluster.registrations.end() ? nullptr : &*found;
}

// Returns the node that owns a member. A member that has started carries the node's name. Otherwise the owner is the
// node whose registration was granted this member id. Until the grant is committed, the owner is found by address,
// ignoring removed nodes that had the same address.
std::string owner_of(const ClusterState& cluster, const Voter& voter) {
  if (!voter.name.empty()) return voter.name;
  const auto granted = [&](const RegistrationEntry& registration) {
    return registration.record.member == member_text(voter.id);
  };
  const auto at_address = [&](const RegistrationEntry& registration) {
    const VoterNode* node = node_of(cluster, registration.node);
    return registration.record.peer_url == voter.peer_url && node != nullptr && !node->gone;
  };
  auto found = std::ranges::find_if(cluster.registrations, granted);
  if (found == cluster.registrations.end()) found = std::ranges::find_if(cluster.registrations, at_address);
  return found == cluster.registrations.end() ? std::string() : found->node;
}

RegistrationState state_of(const ClusterState& cluster, const Voter& voter) {
  const RegistrationEntry* registration = registration_of(cluster, owner_of(cluster, voter));
  return registration == nullptr ? RegistrationState::unknown : registration->record.state;
}

std::size_t count_voters(const ClusterState& cluster) {
  return static_cast<std::size_t>(std::ranges::count(cluster.voters, false, &Voter::learner));
}

bool votes(const Voter& voter) {
  return !voter.learner && voter.responding && voter.has_leader;
}

bool has_quorum(const ClusterState& cluster) {
  return static_cast<std::size_t>(std::ranges::count_if(cluster.voters, votes)) > count_voters(cluster) / 2;
}

// Counts the responding voters other than `id`.
std::size_t responding_without(const ClusterState& cluster, std::uint64_t id) {
  const auto counts = [id](const Voter& voter) { return !voter.learner && voter.responding && voter.id != id; };
  return static_cast<std::size_t>(std::ranges::count_if(cluster.voters, counts));
}

bool may_remove(const ClusterState& cluster, const Voter& voter) {
  if (voter.learner) return true;
  const std::size_t all = count_voters(cluster);
  const std::size_t others = responding_without(cluster, voter.id);
  // Two voters form a quorum only together, so the departing voter must vote for its own removal.
  if (all == 2) return others == 1 && voter.responding;
  // The removal needs a quorum of the current membership, and at least two responding voters must remain.
  return others >= all / 2 + 1 && others >= std::min<std::size_t>(2, all - 1);
}

// Returns true if the member's node has registered again, which means that the member's data is lost.
bool is_superseded(const ClusterState& cluster, const Voter& voter) {
  const RegistrationEntry* registration = registration_of(cluster, owner_of(cluster, voter));
  if (mutant(Mutant::wiped_voter_stays)) return registration == nullptr && voter.name.empty() && !voter.learner;
  if (registration == nullptr) return false;
  return registration->record.state == RegistrationState::requested ||
         registration->record.member != member_text(voter.id);
}

bool is_orphaned(const ClusterState& cluster, const Voter& voter) {
  const std::string owner = owner_of(cluster, voter);
  const VoterNode* node = node_of(cluster, owner);
  if (node != nullptr) return node->gone;
  return voter.learner;  // A learner without a node would block all other changes.
}

// Returns true if a live node has the address of the dead node `owner` or of its voter. The other members reached that
// node there when it joined, so the voter is not about to return. Only a pending registration counts, because that of
// a running voter keeps its old address after a move.
bool has_successor(const ClusterState& cluster, const VoterNode& owner, const Voter& voter) {
  return std::ranges::any_of(cluster.nodes, [&](const VoterNode& node) {
    if (!node.alive || !node.active) return false;
    const RegistrationEntry* registration = registration_of(cluster, node.id);
    return catalog::is_same_address(node.address, owner.address) ||
           (registration != nullptr && registration->record.state == RegistrationState::requested &&
            catalog::is_same_address(registration->record.peer_url, voter.peer_url));
  });
}

bool is_replaceable(const ClusterState& cluster, const Voter& voter) {
  const VoterNode* node = node_of(cluster, owner_of(cluster, voter));
  if (node == nullptr || voter.responding) return false;
  return node->dead_too_long || (!node->alive && has_successor(cluster, *node, voter));
}

VoterStep removal_of(const Voter& voter) {
  return {.kind = Kind::remove, .member = voter.id, .node = {}};
}

bool may_add(const ClusterState& cluster, const RegistrationEntry& registration) {
  const VoterNode* node = node_of(cluster, registration.node);
  if (node == nullptr || !node->active || !node->alive || registration.record.state != RegistrationState::requested)
    return false;
  const auto own = [&](const Voter& voter) { return owner_of(cluster, voter) == registration.node; };
  return std::ranges::none_of(cluster.voters, own);
}

// Returns the number of voters that would fail together with `id`, not counting its own.
std::size_t zone_neighbors(const ClusterState& cluster, const std::string& id) {
  const VoterNode* node = node_of(cluster, id);
  if (node == nullptr || node->zone.empty()) return 0;
  const auto is_neighbor = [&](const Voter& voter) {
    const VoterNode* other = node_of(cluster, owner_of(cluster, voter));
    return !voter.learner && other != nullptr && other != node && other->zone == node->zone;
  };
  return static_cast<std::size_t>(std::ranges::count_if(cluster.voters, is_neighbor));
}

// Returns the last voter of the zones with the most voters. There must be a voter.
const Voter& most_crowded(const ClusterState& cluster) {
  const Voter* found = &cluster.voters.front();
  const auto neighbors = [&](const Voter& voter) { return zone_neighbors(cluster, owner_of(cluster, voter)); };
  for (const auto& voter : cluster.voters) {
    if (neighbors(voter) >= neighbors(*found)) found = &voter;
  }
  return *found;
}

// Returns the registration that should be granted next, or null if no node is waiting.
const RegistrationEntry* next_to_add(const ClusterState& cluster) {
  const auto rank = [&](const RegistrationEntry& one) { return std::pair(zone_neighbors(cluster, one.node), one.mod); };
  const RegistrationEntry* next = nullptr;
  for (const auto& registration : cluster.registrations) {
    if (may_add(cluster, registration) && (next == nullptr || rank(registration) < rank(*next))) next = &registration;
  }
  return next;
}

// Returns true if exchanging a voter for the node of `waiting` would spread the voters better over the zones.
bool improves_zones(const ClusterState& cluster, const RegistrationEntry* waiting) {
  if (waiting == nullptr || cluster.voters.empty()) return false;
  return zone_neighbors(cluster, waiting->node) < zone_neighbors(cluster, owner_of(cluster, most_crowded(cluster)));
}

// Makes space for the node of `registration`, or adds it. etcd adds no member while a voter is unreachable, so a dead
// voter is removed first. That costs no fault tolerance, because the dead voter did not contribute to the quorum.
VoterStep add_step(const ClusterState& cluster, const RegistrationEntry& registration) {
  for (const auto& voter : cluster.voters) {
    if (is_replaceable(cluster, voter) && may_remove(cluster, voter)) return removal_of(voter);
  }
  const auto at_address = [&registration](const Voter& voter) {
    return !voter.peer_url.empty() && voter.peer_url == registration.record.peer_url;
  };
  if (std::ranges::any_of(cluster.voters, at_address)) return {};  // etcd rejects a second member at an address.
  return {.kind = Kind::add, .member = 0, .node = registration.node};
}

}  // namespace

VoterStep next_step(const ClusterState& cluster) {
  for (const auto& voter : cluster.voters) {
    const bool must_remove = is_superseded(cluster, voter) || is_orphaned(cluster, voter);
    if (must_remove && may_remove(cluster, voter)) return removal_of(voter);
  }
  bool has_learner = false;
  for (const auto& voter : cluster.voters) {
    if (!voter.learner) continue;
    has_learner = true;
    const bool verified = state_of(cluster, voter) == RegistrationState::verified;
    if (voter.unresponsive_too_long || is_replaceable(cluster, voter)) return removal_of(voter);
    const bool caught_up = voter.responding && voter.applied + promote_lag >= cluster.leader_applied;
    if (verified && caught_up) return {.kind = Kind::promote, .member = voter.id, .node = {}};
  }
  if (has_learner) return {};
  const std::size_t voters = count_voters(cluster);
  const auto replaceable = [&](const Voter& voter) { return is_replaceable(cluster, voter); };
  const auto dead = static_cast<std::size_t>(std::ranges::count_if(cluster.voters, replaceable));
  const bool all_answer = std::ranges::all_of(cluster.voters, &Voter::responding);
  const RegistrationEntry* next = next_to_add(cluster);
  if (next != nullptr && voters < cluster.wanted + std::min<std::size_t>(dead, 1)) return add_step(cluster, *next);
  if (voters == cluster.wanted && all_answer && improves_zones(cluster, next)) return add_step(cluster, *next);
  if (voters <= cluster.wanted) return {};
  for (const auto& voter : cluster.voters) {
    if (replaceable(voter) && may_remove(cluster, voter)) return removal_of(voter);
  }
  // An even number of voters tolerates no more failures than one voter fewer.
  const Voter& surplus = most_crowded(cluster);
  if (all_answer && may_remove(cluster, surplus)) return removal_of(surplus);
  return {};
}

std::vector<std::string> degraded(const ClusterState& cluster) {
  std::vector<std::string> out;
  const std::size_t voters = count_voters(cluster);
  if (voters < cluster.wanted) {
    out.push_back(
        fmt::format("{} of {} configured etcd voters are present; with fewer than three, the loss of one stops writes",
                    voters, cluster.wanted));
  } else if (improves_zones(cluster, next_to_add(cluster))) {
    out.emplace_back("the etcd voters are not spread over the zones yet; one is moved while all of them respond");
  }
  for (const auto& voter : cluster.voters) {
    const std::string owner = owner_of(cluster, voter);
    const std::string subject =
        owner.empty() ? "the etcd voter " + member_text(voter.id) : "the etcd voter on " + owner;
    if (!voter.responding) {
      out.push_back(subject + (voter.name.empty() ? " has not started yet" : " is not responding"));
    } else if (state_of(cluster, voter) == RegistrationState::diverged) {
      out.push_back(subject +
                    " does not vote, because its data differs from the leader's; see \"A new voter has other data\" in "
                    "docs/how-to/recover-a-cluster.md");
    } else if (voter.learner) {
      out.push_back(subject + " is catching up and does not vote yet");
    }
  }
  return out;
}

VoterDuty duty_of(const ClusterState& cluster, const std::string& node) {
  const auto own =
      std::ranges::find_if(cluster.voters, [&](const Voter& one) { return owner_of(cluster, one) == node; });
  if (own == cluster.voters.end()) {
    const VoterNode* self = node_of(cluster, node);
    const auto is_predecessor = [&](const Voter& voter) {
      const VoterNode* owner = node_of(cluster, owner_of(cluster, voter));
      return self != nullptr && owner != nullptr && catalog::is_same_address(owner->address, self->address);
    };
    const bool needed = count_voters(cluster) < cluster.wanted || std::ranges::any_of(cluster.voters, is_predecessor);
    return {.wait = needed ? "is waiting to become an etcd voter" : ""};
  }
  if (state_of(cluster, *own) == RegistrationState::diverged)
    return {.wait = "has an etcd whose data differs from the leader's; see `hansa cluster status`"};
  if (own->learner) return {.wait = "is waiting until its etcd has caught up and votes"};
  if (votes(*own)) {
    const bool behind = own->applied + promote_lag < cluster.leader_applied;
    return {.wait = behind ? "is waiting until its etcd has caught up" : ""};
  }
  VoterDuty duty{.wait = "is waiting until its etcd runs and votes", .down = !own->responding};
  if (has_quorum(cluster)) {
    duty.error = own->responding ? "its etcd has no contact with the other voters; check the network"
                                 : "its etcd does not respond; see the node's log and etcd.log";
  }
  return duty;
}

const Voter* stuck_voter(const ClusterState& cluster, const std::string& node) {
  const auto own = std::ranges::find(cluster.voters, node, &Voter::name);
  if (own == cluster.voters.end() || own->learner || !has_quorum(cluster)) return nullptr;
  return cluster.rewound && own->unresponsive_for_a_while ? &*own : nullptr;
}

bool may_await_entry(const ClusterState& cluster, const std::string& peer_url) {
  const auto own = std::ranges::find(cluster.voters, peer_url, &Voter::peer_url);
  return own != cluster.voters.end() && !own->responding && has_quorum(cluster);
}

std::string oldest_voter_version(const ClusterState& cluster) {
  std::vector<std::string> versions;
  for (const Voter& voter : cluster.voters) {
    if (!voter.learner) versions.push_back(voter.version);
  }
  // A missing version is parsed as the lowest one.
  return versions.empty() ? std::string() : std::ranges::min(versions, {}, meta::etcd::parse_version);
}

bool may_stop(const ClusterState& cluster, const std::string& node) {
  const auto own = [&](const Voter& voter) { return !voter.learner && owner_of(cluster, voter) == node; };
  const auto found = std::ranges::find_if(cluster.voters, own);
  if (found == cluster.voters.end()) return true;
  return responding_without(cluster, found->id) >= count_voters(cluster) / 2 + 1;
}

}  // namespace hansa::managed_etcd
