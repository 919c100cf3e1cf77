#include "cluster/status/readiness.h"
#include "base/size_text.h"

#include <fmt/core.h>

#include <algorithm>

namespace hansa::cluster {
namespace {

// The ages in a heartbeat are somewhat old when it is sent. A proof must be newer than a fault by this much, and a node
// repeats one that is newer by less than twice as much.
constexpr io::Duration age_uncertainty = std::chrono::seconds(1);

bool has_no_other_fault(const Condition& peer, const Condition& own) {
  return std::ranges::all_of(
      peer.abilities, [&own](const auto& entry) { return entry.second.error.empty() || own.lacks(entry.first); });
}

// Returns the first fault of `own` for which `counts` accepts the state of a ready peer that does better.
template <class Counts>
std::string fault_that_a_peer_lacks(const Condition& own, std::span<const PeerEvidence> peers, Counts counts) {
  for (const auto& [ability, mine] : own.abilities) {
    if (mine.error.empty()) continue;
    for (const PeerEvidence& peer : peers) {
      const auto theirs = peer.condition.abilities.find(ability);
      if (!peer.condition.ready || theirs == peer.condition.abilities.end() || !theirs->second.error.empty()) continue;
      if (counts(mine, theirs->second) && has_no_other_fault(peer.condition, own)) {
        return std::string(fault_text(ability));
      }
    }
  }
  return {};
}

// A peer that cannot follow the metadata may never learn of this process.
bool could_call(const PeerEvidence& peer) {
  return !peer.condition.lacks(Ability::write_view) && !peer.condition.lacks(Ability::read_metadata);
}

}  // namespace

std::string unready_reason(const Condition& own, std::span<const PeerEvidence> peers) {
  return fault_that_a_peer_lacks(own, peers, [](const AbilityState& mine, const AbilityState& theirs) {
    return !theirs.in_doubt && theirs.age + age_uncertainty < mine.age;
  });
}

std::string first_unready_reason(const Condition& own, std::span<const PeerEvidence> peers, io::Duration uptime) {
  if (peers.empty()) return {};
  std::string fault = fault_that_a_peer_lacks(own, peers, [](const auto&, const auto&) { return true; });
  if (!fault.empty()) return fault;
  if (std::ranges::any_of(own.abilities, [](const auto& entry) { return entry.second.in_doubt; })) {
    return "is checking its disk and its connections";
  }
  const auto is_awaited = [uptime](const PeerEvidence& peer) {
    const bool uncalled =
        peer.callback == PeerEvidence::Callback::pending || peer.callback == PeerEvidence::Callback::failed;
    return uncalled && could_call(peer) && (peer.reaches_others || uptime < isolated_peer_wait);
  };
  return std::ranges::any_of(peers, is_awaited) ? "is waiting until the other members can reach it" : "";
}

std::string callback_error(std::span<const PeerEvidence> peers) {
  const auto succeeded = std::ranges::count(peers, PeerEvidence::Callback::succeeded, &PeerEvidence::callback);
  const auto failed = std::ranges::count_if(peers, [](const PeerEvidence& peer) {
    return peer.callback == PeerEvidence::Callback::failed && peer.reaches_others;
  });
  if (failed <= succeeded) return {};
  return fmt::format("the calls of {} fail; check cluster.node.peer, DNS and the firewall",
                     format_count(static_cast<std::uint64_t>(failed), "member", "members"));
}

bool is_proof_wanted(Ability ability, const Condition& own, std::span<const PeerEvidence> peers) {
  const auto mine = own.abilities.find(ability);
  if (mine == own.abilities.end() || !mine->second.error.empty()) return false;
  const auto is_newer_fault = [&mine](const auto& entry) {
    return !entry.second.error.empty() && entry.second.age < mine->second.age + 2 * age_uncertainty;
  };
  if (std::ranges::any_of(own.abilities, is_newer_fault)) return true;
  return std::ranges::any_of(peers, [&](const PeerEvidence& peer) {
    const auto theirs = peer.condition.abilities.find(ability);
    return theirs != peer.condition.abilities.end() && is_newer_fault(*theirs);
  });
}

}  // namespace hansa::cluster
