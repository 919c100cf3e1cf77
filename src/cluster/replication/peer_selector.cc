#include "cluster/replication/peer_selector.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/io/peer_deadline.h"
#include "cluster/replication/blob_transfer.h"

namespace hansa::cluster {
namespace {

constexpr io::Duration batch_order_period = std::chrono::seconds(1);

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

// The body of a peer's response. It delivers some bytes before it fails for slowness, because a fetch that makes
// progress returns to the same peer if no other has the blob.
class PeerBody final : public io::ByteSource {
 public:
  PeerBody(const io::PeerRecords& records, io::NodeId peer, std::shared_ptr<io::ByteSource> body,
           io::Duration stall_timeout)
      : records_(records),
        peer_(std::move(peer)),
        body_(std::move(body)),
        stall_timeout_(stall_timeout),
        is_last_resort_(records.avoids(peer_)) {}
  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (std::exchange(begun_, true) && !is_last_resort_ && records_.avoids(peer_) && records_.of(peer_).is_slow()) {
      co_return make_error(ErrorCode::timeout, "the peer has become slow");
    }
    co_return co_await io::with_peer_deadline(records_, peer_, stall_timeout_, body_->read(out));
  }
  std::uint64_t declared_size() const override { return body_->declared_size(); }

 private:
  const io::PeerRecords& records_;
  const io::NodeId peer_;
  const std::shared_ptr<io::ByteSource> body_;
  const io::Duration stall_timeout_;
  const bool is_last_resort_;  // The peer was chosen although it is avoided.
  bool begun_ = false;
};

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

io::Task<Result<io::PeerResponse>> PeerSelector::get(std::vector<io::NodeId>& sources, std::string arguments) {
  std::optional<io::NodeId> second;
  if (sources.size() > 1 && !ports_.members.avoids(sources[1])) second = sources[1];
  const io::PeerRecords& records = ports_.catalog.peer_records();
  PeerHedger::Ask<io::PeerResponse> request = [&](io::NodeId peer) {
    // Opening a blob may wait for the installation of another one.
    return io::with_peer_deadline(
        records, peer, with_syncs(peer, options_.request_timeout),
        ports_.peers.call(peer, {.verb = "blob.get", .arguments = arguments, .body = nullptr}));
  };
  HANSA_CO_TRY(auto answer, co_await gets_.ask(sources.front(), second, 0, std::move(request)));
  if (answer.from_second) std::swap(sources[0], sources[1]);
  if (auto& body = answer.value.body) {
    body = std::make_shared<PeerBody>(records, sources.front(), std::move(body), options_.fetch_stall_timeout);
  }
  co_return std::move(answer.value);
}

void PeerSelector::note_slow(const io::NodeId& id, std::optional<io::Duration> time) {
  const MutexLock guard(mutex_);
  slow_until_[id] = std::max(slow_until_[id], ports_.clock.monotonic() + time.value_or(options_.slow_peer_penalty));
}

bool PeerSelector::is_slow(const io::NodeId& id) const {
  const io::PeerRecord record = ports_.catalog.peer_records().of(id);
  const MutexLock guard(mutex_);
  if (record.is_slow()) slow_until_.erase(id);
  if (record.is_avoided() || record.cannot_store) return true;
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
    bool avoided;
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
                    .avoided = ports_.members.avoids(member.id),
                    .slow = is_slow(member.id),
                    .unassigned = !catalog::lists_member(assigned, member.id.value()),
                    .backfilling = member.load.missing_bytes > 0,
                    .load = load_of(member),
                    .tie_breaker = ports_.random.next()};
    ranked.emplace_back(rank, member);
  }
  return in_rank_order(std::move(ranked));
}

PeerSelector::Sources PeerSelector::ranked_sources(const oci::Digest& digest, bool for_batch) {
  struct Rank {
    bool unexpected;
    bool dead;
    bool fetches;  // Even a slow member that hands a replica over comes before the one that receives it.
    bool avoided;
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
  const auto period = (ports_.clock.monotonic() - io::MonotonicTime()) / batch_order_period;
  const std::string salt = ports_.members.self().value() + std::to_string(period);
  Sources sources;
  std::vector<std::pair<Rank, MemberState>> ranked;
  for (const auto& member : members) {
    if (member.id == ports_.members.self()) continue;
    const bool expected = !prospects || (member.alive && prospects->contains(member.id.value()));
    const Prospect prospect = prospects && expected ? prospects->at(member.id.value()) : Prospect::holds;
    const Rank rank{
        .unexpected = !expected,
        .dead = !member.alive,
        .fetches = prospect == Prospect::fetches,
        .avoided = ports_.members.avoids(member.id),
        .prospect = prospect,
        .load = for_batch ? 0 : load_of(member),
        .tie_breaker = for_batch ? std::hash<std::string>{}(salt + member.id.value()) : ports_.random.next()};
    ranked.emplace_back(rank, member);
    if (expected) ++sources.likely;
  }
  sources.members = in_rank_order(std::move(ranked));
  return sources;
}

}  // namespace hansa::cluster
