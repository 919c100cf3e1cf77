#include "extensions/cache/node/blob_source.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/io/wait.h"
#include "store/blob/fetch/origin_outage.h"

namespace hansa::cache {
namespace {

// Another node answers after chain::max_answer_wait at the latest, but first has a store node check the grant.
constexpr io::Duration peer_reply_timeout = std::chrono::seconds(10);
constexpr std::size_t max_fruitless_transfers = 3;  // In a row.
// How often a store node is asked again that accepts a request and then sends nothing. Each time takes about 30
// seconds.
constexpr std::size_t max_queued_transfers = 20;
constexpr io::Duration registry_outage_pause = std::chrono::seconds(1);

http::ClientRequest granted_request(const GrantedBlob& blob, std::string target) {
  http::ClientRequest request;
  request.target = std::move(target);
  request.headers.add(std::string(grant_header), blob.field);
  return request;
}

// This code says that the source works, but does not deliver this blob.
Error refusal(const http::ClientResponse& response) {
  return make_error(ErrorCode::precondition, Subject::blob,
                    fmt::format("the source answered with status {}{}", response.status,
                                response.status == 200 ? " and a wrong size" : ""));
}

}  // namespace

io::Task<Result<blob::Transfer>> StoreOrigin::open(blob::FetchStatus status) {
  const std::uint64_t size = blob_.grant.size;
  StoreKey key{.text = blob_.grant.digest.text(), .last = failed_, .answered_by = &source_};
  for (Server& suspect : ports_.suspects.of(blob_.grant.digest)) key.last.push_back(std::move(suspect));
  auto request = granted_request(blob_, fmt::format("{}?offset={}", blob_path, status.offset));
  auto sent = co_await ports_.stores.send(key, std::move(request));
  // Each request for an arriving blob may cost the upstream a download, so only a registry that is away gets many.
  if (!sent && sent.error().code == ErrorCode::unavailable && blob_.arriving && status.offset > 0) {
    http::ClientRequest probe;
    probe.target = heartbeat_path;
    const auto probed = co_await ports_.stores.send(std::move(key), std::move(probe));
    if (probed && probed->status == 200) co_return make_error(ErrorCode::disconnected, sent.error().message);
  }
  HANSA_CO_TRY(auto response, std::move(sent));
  // A store node may be starting or stopping. For an arriving blob, it has waited for the upstream itself.
  if (!blob_.arriving && (response.status == 503 || response.status == 429)) {
    co_return make_error(ErrorCode::unavailable, Subject::blob, refusal(response).message);
  }
  if (response.status != 200 || response.content_length != size - status.offset) co_return refusal(response);
  opened_at_ = status.offset;
  const StoreSender sender{.server = *source_, .id = std::string(response.headers.get(sender_header).value_or(""))};
  if (std::ranges::count(senders_, sender) == 0) senders_.push_back(sender);
  co_return blob::Transfer{.size = size, .body = std::move(response.body)};
}

io::Task<Result<void>> StoreOrigin::recover(Error error, blob::FetchStatus status) {
  if (error.code == ErrorCode::cancelled) co_return error;
  if (error.code == ErrorCode::invalid) {
    co_await ports_.suspects.blame(blob_.grant.digest, blob_.field, std::exchange(senders_, {}));
  }
  // A source that has sent only the header works, and the blob waits in its queue. A hung one fails the next request.
  const bool got_only_header = std::exchange(opened_at_, std::nullopt) == status.offset;
  if (got_only_header && error.code == ErrorCode::timeout && ++queued_transfers_ <= max_queued_transfers) co_return {};
  const bool refused = error.code == ErrorCode::precondition || error.code == ErrorCode::unauthenticated;
  if (status.offset > furthest_) fruitless_transfers_ = 0;
  furthest_ = std::max(furthest_, status.offset);
  // StoreClient has already tried the other store nodes.
  if (refused || error.code == ErrorCode::unavailable || ++fruitless_transfers_ >= max_fruitless_transfers)
    co_return error;
  if (const auto source = std::exchange(source_, std::nullopt)) {
    std::erase(failed_, *source);
    failed_.push_back(*source);
  }
  co_return {};
}

// No node can check a grant while the registry is away. That is not a failure of the other node, and the chain would
// fall apart if its nodes gave up on each other.
io::Task<Result<chain::Reply>> SiteGroup::await_registry(bool reads) {
  if (!reads) co_return chain::Reply{};
  ++outage_pauses_;
  HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(registry_outage_pause));
  co_return chain::Reply{.wait = true};
}

io::Task<Result<chain::Reply>> SiteGroup::call(std::string node, chain::Request request) {
  const auto peer = parse_server(node);
  if (!peer || peer->tls != ports_.site.self().tls) {
    co_return make_error(ErrorCode::precondition, "the tracker has named a node that this one cannot use");
  }
  const bool reads = request.offset.has_value();
  http::ClientRequest message = granted_request(blob_, peer->prefix + std::string(blob_path));
  message.headers.add(std::string(chain_header), encode(ChainCall{.from = self(), .request = std::move(request)}));
  message.idempotent = true;
  message.identity = ports_.peer_name;
  auto sent = co_await io::with_deadline(peer_reply_timeout, ports_.peers.send(peer->address, std::move(message)));
  if (!sent && sent.error().code != ErrorCode::cancelled) ports_.site.note_failed_call(std::move(node));
  HANSA_CO_TRY(auto response, std::move(sent));
  const int pauses = outage_pauses_;
  if (response.status == 503 && !ports_.stores.reaches_any() && pauses >= 0 &&
      pauses * registry_outage_pause < blob::max_origin_outage) {
    co_return co_await await_registry(reads);
  }
  if (response.status != 200) co_return refusal(response);
  HANSA_CO_TRY(chain::Reply reply, decode_chain_reply(response.headers.get(chain_header).value_or("")));
  reply.body = std::move(response.body);
  co_return reply;
}

}  // namespace hansa::cache
