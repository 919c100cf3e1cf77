#include "cluster/replication/quorum_writer.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/io/peer_deadline.h"
#include "base/io/stall_timeout.h"
#include "cluster/replication/blob_transfer.h"
#include "cluster/replication/blob_wire.h"

namespace hansa::cluster {

QuorumWriter::QuorumWriter(const ReplicationPorts& ports, const ReplicationOptions& options, PeerSelector& selector,
                           SmallBlobClient& small_blobs)
    : ports_(ports),
      options_(options),
      selector_(selector),
      small_blobs_(small_blobs),
      sends_("sending blobs to peers", options.max_sends) {}

// Counts the replicas of one blob under the same rules as the commit.
class QuorumWriter::Quorum {
 public:
  Quorum(std::shared_ptr<const catalog::Placement> placement, std::vector<std::string> counted)
      : placement_(std::move(placement)), counted_(std::move(counted)) {}

  bool is_complete() const { return counted_.size() >= required(); }
  std::size_t size() const { return counted_.size(); }
  std::uint64_t required() const { return placement_->layout().write_copies; }
  bool may_use_any_member() const { return !placement_->is_partial(); }
  void add(const MemberState& member) { counted_.push_back(member.id.value()); }

  // Removes the members in the zone of the first replica, unless no target lies in another zone.
  void keep_other_zones(std::vector<MemberState>& targets) const {
    const auto is_near = [this](const MemberState& member) {
      return !counted_.empty() && catalog::share_zone(placement_->layout(), counted_.front(), member.id.value());
    };
    if (!std::ranges::all_of(targets, is_near)) std::erase_if(targets, is_near);
  }

 private:
  std::shared_ptr<const catalog::Placement> placement_;
  std::vector<std::string> counted_;
};

// Returns a quorum that contains the local replica if that counts.
Result<QuorumWriter::Quorum> QuorumWriter::begin_quorum() {
  HANSA_TRY(auto placement, selector_.placement());
  HANSA_TRY(auto view, ports_.catalog.snapshot());
  const std::string& self = ports_.members.self().value();
  HANSA_TRY(const auto node, view.node(self));
  std::vector<std::string> counted;
  if (node && catalog::counts_for_pushes(self, node->record, placement->layout())) counted.push_back(self);
  return Quorum(std::move(placement), std::move(counted));
}

// The commit makes the binding check. This one only avoids submitting a receipt that the commit would reject.
bool QuorumWriter::is_acceptable(const MemberState& member, const catalog::ReplicaReceipt& receipt) const {
  return receipt.node == member.id.value() && receipt.disk == member.record.disk &&
         receipt.tick + 1 >= ports_.catalog.newest_tick();
}

std::vector<io::NodeId> QuorumWriter::relay_candidates() {
  const auto quorum = begin_quorum();
  if (!quorum || quorum->is_complete()) return {};
  auto targets = selector_.write_targets();
  quorum->keep_other_zones(targets);
  const auto has_space = [](const MemberState& member) { return member.alive && !member.load.full; };
  const bool some_have_space = std::ranges::any_of(targets, has_space);
  std::vector<io::NodeId> ids;
  for (auto& member : targets) {
    if (!member.load.full || !some_have_space) ids.push_back(std::move(member.id));
  }
  return ids;
}

io::Task<Result<std::vector<catalog::ReplicaReceipt>>> QuorumWriter::replicate(
    oci::Digest digest, std::uint64_t size, blob::DurabilityReceipt own,
    std::optional<catalog::ReplicaReceipt> relayed) {
  std::vector<catalog::ReplicaReceipt> receipts{
      {.node = std::move(own.node), .disk = std::move(own.disk), .tick = own.tick}};
  HANSA_CO_TRY(Quorum quorum, begin_quorum());
  if (quorum.is_complete()) co_return receipts;
  Outgoing blob{.digest = std::move(digest), .size = size};
  HANSA_CO_TRY(const auto of_peers, co_await ask_peers(std::move(quorum), std::move(blob), std::move(relayed)));
  receipts.insert(receipts.end(), of_peers.begin(), of_peers.end());
  co_return receipts;
}

io::Task<Result<std::vector<catalog::ReplicaReceipt>>> QuorumWriter::replicate_elsewhere(
    oci::Digest digest, std::shared_ptr<blob::BlobReader> content) {
  HANSA_CO_TRY(auto placement, selector_.placement());
  Quorum quorum(std::move(placement), {});
  if (selector_.write_targets().size() < quorum.required()) {
    co_return make_error(ErrorCode::out_of_space, Subject::blob, "too few other members can store " + digest.text());
  }
  Outgoing blob{.digest = std::move(digest), .size = content->size(), .content = content};
  co_return co_await ask_peers(std::move(quorum), std::move(blob), std::nullopt);
}

// Returns the receipts of the peers that complete the quorum.
io::Task<Result<std::vector<catalog::ReplicaReceipt>>> QuorumWriter::ask_peers(
    Quorum quorum, Outgoing blob, std::optional<catalog::ReplicaReceipt> relayed) {
  const io::InPhase phase(co_await io::current_context(), io::Phase::replica);
  const oci::Digest& digest = blob.digest;
  std::vector<catalog::ReplicaReceipt> receipts;
  std::string failures;
  bool only_full_disks = true;
  auto targets = selector_.write_targets(digest);
  quorum.keep_other_zones(targets);
  // With `replicas: R` the placement decides, because a replica elsewhere would have to be moved later.
  if (blob.size <= max_small_blob_size && quorum.may_use_any_member()) small_blobs_.prefer_current_target(targets);
  if (relayed) {
    const auto issuer =
        std::ranges::find(targets, relayed->node, [](const MemberState& member) { return member.id.value(); });
    if (issuer != targets.end() && is_acceptable(*issuer, *relayed)) {
      receipts.push_back(*std::move(relayed));
      quorum.add(*issuer);
      targets.erase(issuer);
      quorum.keep_other_zones(targets);
    }
  }
  while (!quorum.is_complete() && !targets.empty()) {
    auto receipt = co_await next_receipt(targets, blob);
    const MemberState member = std::move(targets.front());
    targets.erase(targets.begin());
    if (receipt && is_acceptable(member, *receipt)) {
      receipts.push_back(*std::move(receipt));
      quorum.add(member);
      quorum.keep_other_zones(targets);
      continue;
    }
    if (!receipt && receipt.error().code == ErrorCode::cancelled) co_return receipt.error();
    const std::string error = receipt ? "the receipt is for another disk or has expired" : receipt.error().message;
    ports_.log.warn("failed to replicate a blob to a peer",
                    {{"node", member.id.value()}, {"digest", digest.text()}, {"error", error}});
    append_failure(failures, member.id, error);
    only_full_disks = only_full_disks && !receipt && receipt.error().code == ErrorCode::out_of_space;
  }
  if (quorum.is_complete()) co_return receipts;
  if (only_full_disks && !failures.empty()) {  // Trying again does not help, so the client needs the advice of a 507.
    co_return make_error(ErrorCode::out_of_space, Subject::blob,
                         "no other member has space for a replica of " + digest.text() + failures);
  }
  const std::uint64_t stored = receipts.size();
  co_return make_error(
      ErrorCode::unavailable, Subject::blob,
      fmt::format("only {} of {} required replicas of {} could be stored on other members; try again later{}", stored,
                  stored + quorum.required() - quorum.size(), digest.text(), failures));
}

// Asks the first of `targets`, and also the second if the first is late. Moves the one whose result it returns to the
// front. Either completes the same part of the quorum, so this weakens neither W nor the rule for zones.
io::Task<Result<catalog::ReplicaReceipt>> QuorumWriter::next_receipt(std::vector<MemberState>& targets, Outgoing blob) {
  constexpr io::Duration late_peer_penalty =
      std::chrono::seconds(3);  // Keeps the next pushes from using up the budget.
  std::optional<io::NodeId> second;
  if (targets.size() > 1 && targets[1].alive && !targets[1].load.full && !avoids(targets[1].id)) second = targets[1].id;
  PeerHedger::Ask<catalog::ReplicaReceipt> request = [&](io::NodeId peer) {
    return receipt_from(std::move(peer), blob);
  };
  HANSA_CO_TRY(auto answer, co_await hedger_.ask(targets.front().id, second, blob.size, std::move(request)));
  if (answer.from_second) {
    selector_.penalise(targets.front().id, io::PeerCause::late_replica, late_peer_penalty);
    std::swap(targets[0], targets[1]);
  }
  co_return std::move(answer.value);
}

// Sends a small blob at once, and a larger one only if the peer does not have it yet.
io::Task<Result<catalog::ReplicaReceipt>> QuorumWriter::receipt_from(io::NodeId peer, Outgoing blob) {
  if (!blob.content) {
    if (auto receipt = co_await small_blobs_.store(peer, blob.digest, blob.size)) co_return *std::move(receipt);
  }
  auto response = co_await call_peer(ports_.peers, selector_.with_syncs(peer, options_.request_timeout), peer,
                                     "blob.receipt", wire::encode_receipt_arguments(blob.digest));
  if (response) co_return wire::decode_receipt(response->result);
  if (response.error().code != ErrorCode::not_found) co_return response.error();
  co_return co_await send(peer, std::move(blob));
}

io::Task<Result<catalog::ReplicaReceipt>> QuorumWriter::send(io::NodeId to, Outgoing blob) {
  HANSA_CO_TRY(const auto permit, co_await sends_.take(options_.local_queue_timeout));
  if (!blob.content) {
    HANSA_CO_TRY(blob.content, co_await ports_.blobs.open(blob.digest));
  }
  const PeerSelector::ActiveSend active(selector_, to);
  auto source = std::make_shared<StoredBlobSource>(std::move(blob.content), 0, std::nullopt);
  io::PeerRequest request{
      .verb = "blob.put", .arguments = wire::encode_put_arguments(blob.digest, blob.size), .body = source};
  // This node sees no progress during the peer's fsync, so a longer timeout applies after the last byte.
  const io::Duration sync =
      selector_.with_syncs(to, options_.sync_timeout) * static_cast<io::Duration::rep>(1 + blob.size / GiB);
  io::StallLimit at_least = [source, sync] { return source->at_end() ? sync : io::min_peer_wait; };
  io::ProgressCounter progress = [source] { return source->offset(); };
  HANSA_CO_TRY(const auto response,
               co_await io::with_peer_stall_timeout(peer_records(), to, std::move(at_least), std::move(progress),
                                                    ports_.peers.call(to, std::move(request))));
  co_return wire::decode_receipt(response.result);
}

}  // namespace hansa::cluster
