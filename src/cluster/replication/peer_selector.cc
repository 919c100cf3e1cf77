#include "cluster/replication/peer_selector.h"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "base/io/peer_deadline.h"
#include "base/rendezvous.h"
#include "cluster/replication/blob_transfer.h"
#include "store/blob/chain/peer_transport.h"

namespace hansa::cluster {
namespace {

constexpr io::Duration batch_order_period = std::chrono::seconds(1);
constexpr std::size_t read_ahead_bytes = 4 * KiB;

// A body whose first bytes can be awaited before its reader has a buffer for them.
class ReadAheadBody final : public io::ByteSource {
 public:
  explicit ReadAheadBody(std::shared_ptr<io::ByteSource> body) : body_(std::move(body)) {}

  io::Task<Result<void>> read_ahead() {
    HANSA_CO_TRY(const std::size_t count, co_await body_->read(first_));
    unread_ = ConstBytes(first_).first(count);
    co_return {};
  }
  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (unread_.empty()) co_return co_await body_->read(out);
    const std::size_t count = std::min(out.size(), unread_.size());
    std::ranges::copy(unread_.first(count), out.begin());
    unread_ = unread_.subspan(count);
    co_return count;
  }
  std::uint64_t declared_size() const override { return body_->declared_size(); }

 private:
  const std::shared_ptr<io::ByteSource> body_;
  std::array<std::byte, read_ahead_bytes> first_{};
  ConstBytes unread_;
};

// Why a member may have a blob, best first. A member that hands a replica over comes before the one that receives it,
// so that a fetch cannot miss a replica that moves while it asks one after the other.
enum class Prospect : std::uint8_t { holds, held, fetches };
using Prospects = std::map<std::string, Prospect>;

// Returns the members that confirmed a push of the blob, the one that took the upload first. The result only orders the
// attempts, so queries that fail are ignored.
std::vector<std::string> receipt_members(catalog::Snapshot& view, const oci::Digest& digest) {
  std::vector<std::string> ids;
  if (const auto names = view.repositories_with_blob(digest, 1); names && !names->empty()) {
    if (const auto link = view.link(names->front(), digest); link && *link) {
      for (const std::string& on : (*link)->record.on) ids.push_back(on.substr(0, on.rfind('#')));
    }
  }
  return ids;
}

Prospects find_prospects(catalog::Snapshot& view, const catalog::Placement& placement,
                         std::span<const MemberState> members, const oci::Digest& digest) {
  Prospects prospects;
  for (std::string& id : placement.previous_members_of(digest)) prospects[std::move(id)] = Prospect::held;
  for (std::string& id : receipt_members(view, digest)) prospects[std::move(id)] = Prospect::held;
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

io::Task<Result<io::PeerResponse>> PeerSelector::get(std::vector<io::NodeId>& sources, std::string arguments) {
  std::optional<io::NodeId> second;
  if (sources.size() > 1 && !ports_.members.avoids(sources[1])) second = sources[1];
  const io::PeerRecords& records = ports_.catalog.peer_records();
  PeerHedger::Ask<io::PeerResponse> request = [&](io::NodeId peer) -> io::Task<Result<io::PeerResponse>> {
    auto call = ports_.peers.call(peer, {.verb = "blob.get", .arguments = arguments, .body = nullptr});
    // Opening a blob may wait for the installation of another one.
    const io::Duration at_least = with_syncs(peer, io::min_peer_wait);
    HANSA_CO_TRY(auto response, co_await io::with_peer_deadline(records, peer, std::move(call), at_least));
    if (response.body == nullptr) co_return response;
    // A member whose disk hangs sends the head of its response in time, so the race includes the first bytes.
    auto body = std::make_shared<ReadAheadBody>(chain::watch_member(records, peer, std::move(response.body)));
    HANSA_CO_RETURN_IF_ERROR(co_await body->read_ahead());
    response.body = std::move(body);
    co_return response;
  };
  HANSA_CO_TRY(auto answer, co_await gets_.ask(sources.front(), second, 0, std::move(request)));
  if (answer.from_second) std::swap(sources[0], sources[1]);
  co_return std::move(answer.value);
}

bool PeerSelector::is_slow(const io::NodeId& id) const {
  const io::MonotonicTime now = ports_.clock.monotonic();
  return ports_.catalog.peer_records().use_of(id, io::PeerWork::replicas, now) != io::PeerUse::freely;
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

std::vector<std::string> PeerSelector::trackers(const oci::Digest& digest) {
  struct Rank {
    bool avoided;
    Prospect prospect;
    bool took_upload;  // It may be relaying the next one.
    std::uint64_t tie_breaker;
    auto operator<=>(const Rank&) const = default;
  };
  auto view = ports_.catalog.snapshot();
  const auto current = view ? placements_.of(*view).value_or(nullptr) : nullptr;
  if (!current) return {};
  const auto members = ports_.members.members();
  Prospects prospects = find_prospects(*view, *current, members, digest);
  const std::vector<std::string> first = receipt_members(*view, digest);
  // If every member stores everything, the receipts name members that have the blob before any watermark does.
  for (const std::string& id : first) {
    if (!current->is_partial()) prospects[id] = Prospect::holds;
  }
  std::map<Rank, std::string> ranked;
  for (const auto& [id, prospect] : prospects) {
    const MemberState* member = members.find(io::NodeId(id));
    if (member == nullptr || !member->alive || member->id == ports_.members.self() || prospect == Prospect::fetches)
      continue;
    ranked.emplace(Rank{.avoided = ports_.members.avoids(member->id),
                        .prospect = prospect,
                        .took_upload = !first.empty() && id == first.front(),
                        .tie_breaker = rendezvous::score(rendezvous::seed(digest.text()), rendezvous::seed(id))},
                   id);
  }
  std::vector<std::string> order;
  for (auto& [rank, id] : ranked) order.push_back(std::move(id));
  return order;
}

}  // namespace hansa::cluster
