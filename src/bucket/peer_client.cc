#include "bucket/peer_client.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "base/rendezvous.h"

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

}  // namespace

io::Task<std::optional<ChosenPeer>> choose_peer(const Peers& peers, oci::Digest digest, bool may_fill) {
  if (peers.network == nullptr) co_return std::nullopt;
  std::vector<io::NodeId> nodes = peers.responding();
  nodes.push_back(peers.self);
  nodes = rendezvous::ranked(std::move(nodes), digest.text(), [](const io::NodeId& id) { return id.value(); });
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
