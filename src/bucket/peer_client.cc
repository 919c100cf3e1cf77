#include "bucket/peer_client.h"

#include <algorithm>
#include <atomic>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "base/rendezvous.h"
#include "store/blob/chain/peer_transport.h"

namespace hansa::bucket {
namespace {

struct PeerSearch {
  io::TaskScope questions;
  std::optional<io::NodeId> cached_at = std::nullopt;
  std::vector<io::NodeId> answered = {};
};

io::Task<void> ask_peer(io::PeerNetwork& network, io::NodeId id, oci::Digest digest, PeerSearch& search) {
  io::PeerRequest request{
      .verb = std::string(cache_find_verb), .arguments = encode_fields(FindArguments{digest}), .body = nullptr};
  const auto response = co_await io::with_deadline(peer_find_timeout, network.call(id, std::move(request)));
  if (!response) co_return;
  const auto result = decode_fields<FindResult>(response->result, Strictness::complete);
  if (!result) co_return;
  search.answered.push_back(id);
  if (!result->cached || search.cached_at) co_return;
  search.cached_at = std::move(id);
  search.questions.cancel();
}

// Returns this node and those that respond, the blob's owner first.
std::vector<io::NodeId> ranked_nodes(const Peers& peers, const oci::Digest& digest) {
  std::vector<io::NodeId> nodes = peers.responding();
  nodes.push_back(peers.self);
  return rendezvous::ranked(std::move(nodes), digest.text(), [](const io::NodeId& id) { return id.value(); });
}

class CacheGroup final : public chain::Group {
 public:
  CacheGroup(const Peers& peers, Object object, std::optional<ChosenPeer> peer,
             std::function<void(std::size_t)> on_peer_bytes)
      : peers_(peers), object_(std::move(object)), peer_(std::move(peer)), on_peer_bytes_(std::move(on_peer_bytes)) {}

  std::string self() const override { return peers_.self.value(); }
  // A node that has the blob cached comes before the owner, so that the bucket is not asked at all.
  std::vector<std::string> trackers() override {
    std::vector<std::string> order;
    // If the owner has just failed to answer, the transfer begins at the bucket and may join its chain later.
    if (!has_joined_.exchange(true) && !peer_) return order;
    const std::vector<io::NodeId> nodes = ranked_nodes(peers_, object_.digest);
    if (peer_ && !peer_->fills && std::ranges::count(nodes, peer_->id) > 0) order.push_back(peer_->id.value());
    for (auto node = nodes.begin(); *node != peers_.self; ++node) order.push_back(node->value());
    return order;
  }
  io::Task<Result<chain::Reply>> call(std::string node, chain::Request request) override {
    static const io::PeerRecords no_records;
    return chain::call_member(*peers_.network, peers_.records != nullptr ? *peers_.records : no_records,
                              io::NodeId(std::move(node)), std::string(cache_chain_verb),
                              encode_fields(ChainArguments{object_, std::move(request)}));
  }
  bool is_avoided() const override { return peers_.records != nullptr && peers_.records->avoids(peers_.self); }
  void count_received(std::size_t bytes, bool from_peer) override {
    if (from_peer) on_peer_bytes_(bytes);
  }

 private:
  const Peers& peers_;
  const Object object_;
  const std::optional<ChosenPeer> peer_;
  const std::function<void(std::size_t)> on_peer_bytes_;
  std::atomic<bool> has_joined_ = false;
};

}  // namespace

std::shared_ptr<chain::Group> make_group(const Peers& peers, Object object, std::optional<ChosenPeer> peer,
                                         std::function<void(std::size_t)> on_peer_bytes) {
  if (peers.network == nullptr || peers.responding().empty()) return nullptr;
  return std::make_shared<CacheGroup>(peers, std::move(object), std::move(peer), std::move(on_peer_bytes));
}

io::Task<std::optional<ChosenPeer>> choose_peer(const Peers& peers, oci::Digest digest, bool may_fill) {
  if (peers.network == nullptr) co_return std::nullopt;
  std::vector<io::NodeId> nodes = ranked_nodes(peers, digest);
  const io::NodeId selected = nodes.front();
  std::erase(nodes, peers.self);
  nodes.resize(std::min(nodes.size(), max_asked_peers));
  PeerSearch search{.questions = io::TaskScope((co_await io::current_context()).executor())};
  for (const io::NodeId& id : nodes)
    search.questions.spawn("ask a peer's cache", ask_peer(*peers.network, id, digest, search));
  co_await search.questions.join();
  if (search.cached_at) co_return ChosenPeer{.id = *search.cached_at, .fills = false};
  if (may_fill && std::ranges::count(search.answered, selected) > 0)
    co_return ChosenPeer{.id = selected, .fills = true};
  co_return std::nullopt;
}

io::Task<Result<std::shared_ptr<io::ByteSource>>> get_from_peer(const Peers& peers, ChosenPeer peer, Object object,
                                                                Span span) {
  const GetArguments arguments{.object = std::move(object), .span = span, .fill = peer.fills};
  io::PeerRequest request{.verb = std::string(cache_get_verb), .arguments = encode_fields(arguments), .body = nullptr};
  HANSA_CO_TRY(auto response,
               co_await within_peer_timeout(peers, peer.id, peers.network->call(peer.id, std::move(request))));
  if (response.body == nullptr) co_return make_error(ErrorCode::disconnected, "the peer sent no content");
  co_return std::move(response.body);
}

}  // namespace hansa::bucket
