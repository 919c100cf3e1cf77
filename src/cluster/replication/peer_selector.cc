#include "cluster/replication/peer_selector.h"

#include <algorithm>
#include <span>
#include <utility>

namespace hansa::cluster {
namespace {

// Why a member may have a blob, best first. A member that hands a replica over comes before the one that receives it,
// so that a fetch cannot miss a replica that moves while it asks one after the other.
enum class Prospect : std::uint8_t { holds, held, fetches };
using Prospects = std::map<std::string, Prospect>;

// The result only orders the attempts, so queries that fail are ignored.
Prospects find_prospects(catalog::Snapshot& view, const catalog::Placement& placement,
                         std::span<const MemberState> members, const oci::Digest& digest) {
  Prospects prospects;
  for (std::string& id : placement.previous_members_of(digest)) prospects[std::move(id)] = Prospect::held;
  if (const auto names = view.repositories_with_blob(digest, 1); names && !names->empty()) {
    if (const auto link = view.link(names->front(), digest); link && *link) {
      for (const std::string& on : (*link)->record.on) prospects[on.substr(0, on.rfind('#'))] = Prospect::held;
    }
  }
  const catalog::Revision since = view.referenced_since_estimate(digest).value_or(0);
  for (const std::string& id : placement.members_of(digest)) {
    const auto member = std::ranges::find(members, io::NodeId(id), &MemberState::id);
    if (member == members.end()) continue;
    const auto holding = placement.holding(id, member->record, member->watermark.get(), digest, since);
    if (holding >= catalog::Holding::likely) prospects[id] = Prospect::holds;
    prospects.try_emplace(id, Prospect::fetches);
  }
  return prospects;
}

template <class Rank>
std::vector<MemberState> in_rank_order(std::vector<std::pair<Rank, MemberState>> ranked) {
  std::ranges::sort(ranked, {}, &std::pair<Rank, MemberState>::first);
  std::vector<MemberState> order;
  order.reserve(ranked.size());
  for (auto& [rank, member] : ranked) order.push_back(std::move(member));
  return order;
}

}  // namespace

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

Result<std::shared_ptr<const catalog::Placement>> PeerSelector::placement() {
  HANSA_TRY(auto view, ports_.catalog.snapshot());
  return placements_.of(view);
}

std::uint64_t PeerSelector::load_of(const MemberState& member) const {
  const MutexLock guard(mutex_);
  const auto sends = active_sends_.find(member.id);
  return member.load.requests + member.load.uploads + (sends == active_sends_.end() ? 0 : sends->second);
}

std::vector<MemberState> PeerSelector::write_targets(const std::optional<oci::Digest>& digest) {
  // Lower is better. The fields are compared in order.
  struct Rank {
    bool dead;
    bool full;
    bool slow;
    bool unassigned;   // The replica would have to be handed over.
    bool backfilling;  // The backfill uses up the member's bandwidth.
    std::uint64_t load;
    std::uint64_t tie_breaker;
    auto operator<=>(const Rank&) const = default;
  };
  const auto current = digest ? placement().value_or(nullptr) : nullptr;
  const auto assigned = current && current->is_partial() ? current->members_of(*digest) : std::vector<std::string>();
  std::vector<std::pair<Rank, MemberState>> ranked;
  for (const auto& member : ports_.members.members()) {
    if (member.id == ports_.members.self()) continue;
    if (!member.in_layout || member.record.state != catalog::NodeState::active) continue;
    const Rank rank{.dead = !member.alive,
                    .full = member.load.full,
                    .slow = is_slow(member.id),
                    .unassigned = !catalog::lists_member(assigned, member.id.value()),
                    .backfilling = member.load.missing_bytes > 0,
                    .load = load_of(member),
                    .tie_breaker = ports_.random.next()};
    ranked.emplace_back(rank, member);
  }
  return in_rank_order(std::move(ranked));
}

PeerSelector::Sources PeerSelector::ranked_sources(const oci::Digest& digest) {
  struct Rank {
    bool unexpected;
    bool dead;
    Prospect prospect;
    std::uint64_t load;
    std::uint64_t tie_breaker;
    auto operator<=>(const Rank&) const = default;
  };
  const auto members = ports_.members.members();
  std::optional<Prospects> prospects;
  if (auto view = ports_.catalog.snapshot()) {
    const auto current = placements_.of(*view);
    if (current && (*current)->is_partial()) prospects = find_prospects(*view, **current, members, digest);
  }
  Sources sources;
  std::vector<std::pair<Rank, MemberState>> ranked;
  for (const auto& member : members) {
    if (member.id == ports_.members.self()) continue;
    const bool expected = !prospects || (member.alive && prospects->contains(member.id.value()));
    const Rank rank{.unexpected = !expected,
                    .dead = !member.alive,
                    .prospect = prospects && expected ? prospects->at(member.id.value()) : Prospect::holds,
                    .load = load_of(member),
                    .tie_breaker = ports_.random.next()};
    ranked.emplace_back(rank, member);
    if (expected) ++sources.likely;
  }
  sources.members = in_rank_order(std::move(ranked));
  return sources;
}

}  // namespace hansa::cluster
