// The discovery protocol, by which nodes that share a secret form a cluster without an operator (ADR 44).
//
// A node that is in no cluster sends a query with a fresh nonce to each listed node, over the route of the join
// protocol. The reply states whether that node is a member. Both carry a MAC under the shared secret, so the TLS
// connection need not be authenticated. A member's reply has the fingerprint of its CA, with which the new node then
// authenticates the member in the join protocol. The functions here perform no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace hansa::cluster {

struct DiscoveryReply {
  enum class State : std::uint8_t {
    fresh,          // The node has never been in a cluster.
    former_member,  // It is in no cluster, but still has the data of one.
    member,
  };
  State state = State::fresh;
  std::string address;           // The node's own peer address, host:port.
  std::string first;             // The first address in its list of nodes.
  std::string fingerprint = {};  // The SHA-256 of a member's CA. Empty in the other states.
  bool operator==(const DiscoveryReply&) const = default;
};

std::string make_discovery_query(std::string_view secret, std::string_view nonce);
// Distinguishes a query from a join request.
bool is_discovery_query(std::string_view message);
// Returns the encoded reply. Fails with denied if the query is malformed or was made with another secret.
Result<std::string> reply_to_discovery(std::string_view secret, std::string_view query, const DiscoveryReply& reply);
// Fails with denied unless `message` was made with `secret` for the query with `nonce`.
Result<DiscoveryReply> read_discovery_reply(std::string_view secret, std::string_view nonce, std::string_view message);

// The result of a query to the listed node `address`.
struct DiscoveredNode {
  std::string address;
  Result<DiscoveryReply> reply;
};

struct DiscoveryStep {
  enum class Kind : std::uint8_t { wait, join, create };
  Kind kind = Kind::wait;
  std::vector<DiscoveryReply> members = {};  // For join: the members that can admit this node.
  std::string reason = {};                   // For wait: an explanation for the operator.
};

// Decides what the node `own` does. `others` has an entry for each other listed node. The node joins if one of them is
// a member. It creates a cluster only if it is the first in the list, and all nodes are fresh and agree on the first.
// A node that does not reply may be the last member of a cluster, so it always prevents a new one.
DiscoveryStep plan_discovery(const DiscoveryReply& own, const std::vector<DiscoveredNode>& others);

// A caller with the secret can also ask a member for the list of members, to check a new configuration against it.
struct ListedMember {
  std::string address;       // Its peer address.
  std::string needed_for{};  // One line that says why it must not stop now, or empty.
  bool operator==(const ListedMember&) const = default;
};

std::string make_members_query(std::string_view secret, std::string_view nonce);
bool is_members_query(std::string_view message);
// These two fail like reply_to_discovery() and read_discovery_reply(), respectively.
Result<std::string> reply_with_members(std::string_view secret, std::string_view query,
                                       const std::vector<ListedMember>& members);
Result<std::vector<ListedMember>> read_members_reply(std::string_view secret, std::string_view nonce,
                                                     std::string_view message);

// Decides whether an orchestrator may roll out a configuration whose cluster.discovery.nodes is `nodes`. A rollout
// stops the unlisted members and restarts the listed ones from the last to the first. The check therefore fails with
// conflict and advice if a member is not in `nodes`, or if the last listed member must not stop now (`needed_for`).
Result<void> check_update(const std::vector<std::string>& nodes, const std::vector<ListedMember>& members);

}  // namespace hansa::cluster
