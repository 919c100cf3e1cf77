// Pure functions that decide whether a node is ready, from its own Condition and those of its peers. Each returns the
// reason why it is not, as the end of a sentence that begins with "this node", or empty text. See
// docs/design/health.md.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "cluster/status/condition.h"

namespace hansa::cluster {

// What a node knows about one other member.
struct PeerEvidence {
  enum class Callback : std::uint8_t {
    pending,    // The peer has not reached this process yet, or has not been asked.
    succeeded,  // The peer reaches this process.
    failed,     // Several calls of the peer have failed in a row.
    unknown,    // The peer does not respond, is stopping, or runs a version that does not tell.
  };
  Condition condition = {};  // Its ages are as of now. It is empty and not ready if the peer has sent none.
  Callback callback = Callback::unknown;
  bool reaches_others = false;  // The peer reaches a member other than this node.
};

// A starting node waits for a call from each peer, but only this long for a peer that reaches no other member. Such a
// peer may be cut off, or it may be the only other member and not have noticed this node yet.
inline constexpr io::Duration isolated_peer_wait = std::chrono::seconds(5);

inline constexpr std::string_view not_serving = "is draining or is not a member of the cluster";

// A fault makes a node unready only while a ready peer does better: the peer has no fault that this node does not have,
// and it has proved the missing ability since the fault began. A fault that all share thus leaves all ready, and some
// node is always ready. For example, a member that cannot commit becomes unready once a healthy peer has committed
// since, but all members stay ready while etcd has no quorum.
std::string unready_reason(const Condition& own, std::span<const PeerEvidence> peers);

// Applies the stricter rule for a process that has never been ready. A fault counts even if the better peer has not
// proved the ability since. In addition, no ability may be in doubt, and the responding peers that can follow the
// metadata must have reached this process. A node without peers is ready. `uptime` is the process's running time.
std::string first_unready_reason(const Condition& own, std::span<const PeerEvidence> peers, io::Duration uptime);

// Returns the error of Ability::be_called, or empty text. A majority decides, so that one member with a bad network
// cannot make the others unready.
std::string callback_error(std::span<const PeerEvidence> peers);

// Returns true if the node should probe `ability` now, because a peer needs the result for unready_reason(), or because
// another fault of its own may have the same cause.
bool is_proof_wanted(Ability ability, const Condition& own, std::span<const PeerEvidence> peers);

}  // namespace hansa::cluster
