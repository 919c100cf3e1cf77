#include "cluster/replication/peer_selector.h"

#include <algorithm>
#include <utility>

namespace hansa::cluster {

PeerSelector::ActiveSend::ActiveSend(PeerSelector& selector, io::NodeId peer)
    : selector_(selector), peer_(std::move(peer)) {
  const MutexLock guard(selector_.mutex_);
  ++selector_.active_sends_[peer_];
}

PeerSelector::ActiveSend::~ActiveSend() {
  const MutexLock guard(selector_.mutex_);
  if (--selector_.active_sends_[peer_] == 0) selector_.active_sends_.erase(peer_);
}

void PeerSelector::note_slow(const io::NodeId& id) {
  const MutexLock guard(mutex_);
  slow_until_[id] = ports_.clock.monotonic() + slow_peer_penalty_;
}

bool PeerSelector::is_slow(const io::NodeId& id) const {
  const MutexLock guard(mutex_);
  const auto found = slow_until_.find(id);
  return found != slow_until_.end() && ports_.clock.monotonic() < found->second;
}

std::vector<MemberState> PeerSelector::ranked_peers(Purpose purpose) {
  // Lower is better. The fields are compared in order.
  struct Rank {
    bool dead;
    bool slow;
    bool backfilling;  // The backfill uses up the member's bandwidth.
    std::uint64_t load;
    std::uint64_t tie_breaker;
    auto operator<=>(const Rank&) const = default;
  };
  const bool for_write = purpose == Purpose::write;
  std::vector<std::pair<Rank, MemberState>> ranked;
  for (auto& member : ports_.members.members()) {
    if (member.id == ports_.members.self()) continue;
    if (for_write && (!member.in_layout || member.record.state != catalog::NodeState::active)) continue;
    std::uint64_t load = member.load.requests + member.load.uploads;
    {
      const MutexLock guard(mutex_);
      if (const auto sends = active_sends_.find(member.id); sends != active_sends_.end()) load += sends->second;
    }
    const Rank rank{.dead = !member.alive,
                    .slow = for_write && is_slow(member.id),
                    .backfilling = for_write && member.load.missing_bytes > 0,
                    .load = load,
                    .tie_breaker = ports_.random.next()};
    ranked.emplace_back(rank, std::move(member));
  }
  std::ranges::sort(ranked, {}, &std::pair<Rank, MemberState>::first);
  std::vector<MemberState> order;
  for (auto& [rank, member] : ranked) order.push_back(std::move(member));
  return order;
}

}  // namespace hansa::cluster
