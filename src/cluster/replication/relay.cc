// The sender's side of relays. The receiver's side is in relay_receiver.cc.
#include "cluster/replication/relay.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/io/peer_deadline.h"
#include "base/io/stall_timeout.h"
#include "cluster/replication/blob_wire.h"

namespace hansa::cluster {

std::shared_ptr<Relay> Relays::begin(RelayedUpload upload, const io::NodeId& except) {
  auto to = choose(except);
  if (!to) return nullptr;
  return std::make_shared<Relay>(*this, *std::move(to), std::move(upload));
}

// Prefers the peer of the previous upload for a while. That peer already has the previous blob, whereas the other peers
// are using their bandwidth to backfill it.
std::optional<io::NodeId> Relays::choose(const io::NodeId& except) {
  auto order = ports_.replication.writer().relay_candidates();
  // A peer that does not respond to heartbeats would delay the upload.
  std::erase_if(order, [this](const io::NodeId& id) { return !ports_.heartbeats.fresh(id).has_value(); });
  if (order.size() > 1) std::erase(order, except);
  const auto stays = [this](const io::NodeId& id) { return !ports_.heartbeats.leaving(id); };
  if (std::ranges::any_of(order, stays)) std::erase_if(order, std::not_fn(stays));
  auto fast = order;
  std::erase_if(fast, [this](const io::NodeId& id) { return ports_.replication.writer().is_slow(id); });
  if (!fast.empty()) order = std::move(fast);
  const io::MonotonicTime now = ports_.clock.monotonic();
  const MutexLock guard(mutex_);
  if (order.empty()) return std::nullopt;
  const bool keep = now - chosen_at_ < options_.target_affinity && std::ranges::find(order, chosen_) != order.end();
  if (!keep) chosen_ = std::move(order.front());
  chosen_at_ = now;
  ports_.heartbeats.follow(chosen_);
  return chosen_;
}

void Relays::used(const io::NodeId& id) {
  const MutexLock guard(mutex_);
  if (chosen_ == id) chosen_at_ = ports_.clock.monotonic();
}

void Relays::avoid(const io::NodeId& id) {
  const MutexLock guard(mutex_);
  if (chosen_ == id) chosen_ = io::NodeId();
}

// Returns true if another responsive peer is not known to be slow.
bool Relays::has_faster(const io::NodeId& id) const {
  const auto others = ports_.replication.writer().relay_candidates();
  return std::ranges::any_of(others, [&](const io::NodeId& other) {
    return other != id && !ports_.replication.writer().is_slow(other) && ports_.heartbeats.fresh(other).has_value();
  });
}

Relay::Relay(Relays& relays, io::NodeId to, RelayedUpload upload)
    : relays_(relays), to_(std::move(to)), upload_(std::move(upload)) {}

Relay::~Relay() {
  end_request();
}

void Relay::fail(const Error& error) {
  if (feed_) feed_->close();
  if (std::exchange(failed_, true)) return;
  relays_.avoid(to_);
  relays_.ports_.log.warn("failed to relay an upload to a peer", {{"node", to_.value()}, {"error", error.message}});
}

std::string Relay::arguments(std::uint64_t offset) const {
  return nlohmann::json{{"id", upload_.id},
                        {"algorithm", oci::to_string(upload_.algorithm)},
                        {"term", upload_.term},
                        {"keep", upload_.keep},
                        {"offset", offset}}
      .dump();
}

void Relay::end_request() {
  if (!std::exchange(counted_, false)) return;
  --relays_.active_relays_;
  relays_.used(to_);
}

void Relay::resume(io::TaskScope& scope, std::uint64_t offset, std::size_t min_size) {
  end_request();
  if (relays_.active_relays_ >= relays_.options_.max_relays) failed_ = true;
  // The peer can have more bytes only if this node has lost some.
  if (acknowledged_ > offset) failed_ = true;
  counted_ = true;
  ++relays_.active_relays_;
  scope_ = &scope;
  min_size_ = acknowledged_ > 0 && acknowledged_ == offset ? 0 : min_size;
  body_begin_ = offset;
  body_end_ = offset;
  sending_ = false;
  began_ = relays_.ports_.clock.monotonic();
  waited_ = {};
  if (acknowledged_ == offset) {
    feed_ = std::make_shared<Pipe>(relays_.options_.buffer);
  } else {
    feed_ = std::make_shared<Follower>(relays_.ports_.blobs, upload_.id, std::min(acknowledged_, offset), offset,
                                       relays_.options_.buffer);
  }
}

void Relay::start() {
  sending_ = true;
  scope_->spawn("relay", send_body(feed_));
}

// Returns true if the client spends most of its time waiting for the peer, and another peer may be faster. All relays
// usually share the link to one peer, so the rate of this relay is multiplied by their number.
bool Relay::delays_client() const {
  const io::Duration took = relays_.ports_.clock.monotonic() - began_;
  if (2 * waited_ < took) return false;
  // Switching would resend all these bytes while the client waits, so missed heartbeats are then no reason for it.
  const bool is_large = acknowledged_ + feed_->taken() > relays_.options_.max_abandoned_bytes;
  const io::PeerRecord peer = relays_.ports_.replication.writer().peer_records().of(to_);
  const bool avoided = is_large ? peer.is_slow() || peer.unready : peer.is_avoided();
  if (avoided && waited_ >= min_peer_hedge_delay) return relays_.has_faster(to_);
  // On a full link the relay shares the rate with downloads, which says nothing about the peer.
  if (relays_.ports_.heartbeats.is_link_full(to_)) return false;
  if (is_large || waited_ < relays_.options_.slow_after) return false;
  const auto seconds = static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::seconds>(took).count());
  const std::uint64_t all = feed_->taken() * relays_.active_relays_;
  return all < relays_.options_.slow_rate * seconds && relays_.has_faster(to_);
}

io::Task<void> Relay::write(ConstBytes bytes) {
  if (failed_) co_return;
  const io::InPhase phase(co_await io::current_context(), io::Phase::replica);
  body_end_ += bytes.size();
  const io::MonotonicTime before = relays_.ports_.clock.monotonic();
  const bool taken = co_await feed_->write(bytes);
  waited_ += relays_.ports_.clock.monotonic() - before;
  if (!taken && !failed_) fail(make_error(ErrorCode::cancelled, "the upload request was cancelled"));
  if (!failed_ && delays_client()) {
    relays_.ports_.replication.writer().note_slow(to_);
    fail(make_error(ErrorCode::timeout, "the peer is so slow that it delays the client"));
  }
  if (failed_ || sending_ || body_end_ - body_begin_ < min_size_) co_return;
  start();
}

void Relay::catch_up(io::TaskScope& scope, std::uint64_t size) {
  resume(scope, size, 0);
  if (!failed_ && acknowledged_ < size) start();
  settle();
}

io::Task<void> Relay::send_body(std::shared_ptr<Feed> feed) {
  // Time spent waiting for the client counts as progress, because the peer is not at fault.
  io::ProgressCounter progress = [feed, beat = std::uint64_t{0}]() mutable {
    if (feed->starved()) ++beat;
    return feed->taken() + beat;
  };
  // Beyond max_abandoned_bytes, even a member that misses heartbeats gets the whole deadline to recover.
  io::StallLimit at_least = [this, feed] {
    const bool is_large = acknowledged_ + feed->taken() > relays_.options_.max_abandoned_bytes;
    return is_large ? io::peer_deadline : io::min_peer_wait;
  };
  io::PeerRequest request{.verb = "relay.append", .arguments = arguments(acknowledged_), .body = feed};
  auto response =
      co_await io::with_peer_stall_timeout(relays_.ports_.replication.writer().peer_records(), to_, std::move(at_least),
                                           std::move(progress), relays_.ports_.peers.call(to_, std::move(request)));
  feed->close();
  end_request();
  handle_response(response);
}

// Records how many bytes the peer has, or fails the relay.
void Relay::handle_response(const Result<io::PeerResponse>& response) {
  Result<std::uint64_t> size = make_error(ErrorCode::unavailable, "the peer did not respond");
  if (response) {
    size = wire::decode_size(response->result);
  } else {
    superseded_ = response.error().code == ErrorCode::conflict;
    size = response.error();
  }
  if (size && *size == body_end_) {
    acknowledged_ = *size;
  } else {
    fail(size ? make_error(ErrorCode::unavailable, "the peer's size differs from the number of bytes sent")
              : size.error());
  }
}

void Relay::settle() {
  feed_->end();
  if (sending_) return;
  end_request();
  if (body_end_ == body_begin_) return;
  // The body was too short to be relayed, so the buffered bytes have no reader.
  feed_->close();
  failed_ = true;
}

io::Task<void> Relay::check() {
  if (failed_ || acknowledged_ == 0) co_return;
  body_end_ = acknowledged_;
  io::PeerRequest request{.verb = "relay.append", .arguments = arguments(acknowledged_), .body = nullptr};
  auto response =
      co_await io::with_deadline(relays_.options_.request_timeout, relays_.ports_.peers.call(to_, std::move(request)));
  handle_response(response);
}

io::Task<Result<catalog::ReplicaReceipt>> Relay::finish(oci::Digest digest, std::uint64_t size) {
  end_request();
  feed_.reset();
  if (failed_ || acknowledged_ != size || size == 0) {
    failed_ = true;
    co_return make_error(ErrorCode::unavailable, "the upload was not relayed");
  }
  const nlohmann::json what = {{"id", upload_.id}, {"digest", digest.text()}, {"size", size}};
  io::PeerRequest request{.verb = "relay.finish", .arguments = what.dump(), .body = nullptr};
  const io::Duration limit = relays_.ports_.replication.selector().with_syncs(to_, relays_.options_.sync_timeout) *
                             static_cast<io::Duration::rep>(1 + size / GiB);
  auto response = co_await io::with_deadline(limit, relays_.ports_.peers.call(to_, std::move(request)));
  if (!response) {
    fail(response.error());
    co_return std::move(response).error();
  }
  failed_ = true;  // The peer has removed the staged upload.
  co_return wire::decode_receipt(response->result);
}

io::Task<void> Relay::drop() {
  if (std::exchange(failed_, true) || acknowledged_ == 0) co_return;
  io::PeerRequest request{.verb = "relay.drop", .arguments = arguments(0), .body = nullptr};
  // If this request is lost, the peer discards the upload after idle_timeout.
  auto response =
      co_await io::with_deadline(relays_.options_.request_timeout, relays_.ports_.peers.call(to_, std::move(request)));
  if (!response)
    relays_.ports_.log.debug("failed to ask a peer to discard a relayed upload", {{"error", response.error().message}});
}

}  // namespace hansa::cluster
