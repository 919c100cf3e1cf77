#include "extensions/cache/node/store_client.h"

#include <fmt/core.h>

#include <cstddef>
#include <memory>

#include "base/io/stall_timeout.h"
#include "base/io/wait.h"
#include "extensions/cache/protocol.h"
#include "net/http/protocol/request_id.h"

namespace hansa::cache {
namespace {

// Tells whether a body can still be sent to another store node, and whether a failure was that of its source.
class WatchedBody final : public io::ByteSource {
 public:
  explicit WatchedBody(std::shared_ptr<io::ByteSource> source) : source_(std::move(source)) {}
  io::Task<Result<std::size_t>> read(Bytes out) override {
    begun = true;
    auto count = co_await source_->read(out);
    failed = !count;
    co_return count;
  }

  bool begun = false;
  bool failed = false;

 private:
  const std::shared_ptr<io::ByteSource> source_;
};

// Turns a response that no store node has vouched for into an error, unless it is a refusal that a client may see, such
// as the 413 of a proxy. ErrorCode::unavailable means that the request had no effect.
Result<void> check_verdict(const http::ClientResponse& response, const Server& store) {
  const auto verdict = response.headers.get(cache_header);
  if (verdict == credential_accepted) return {};
  if (verdict == credential_refused) {
    return make_error(ErrorCode::unauthenticated, Subject::config,
                      "the registry refuses the credential of this cache node, because it is wrong or has been "
                      "revoked; get a new join URL with hansa cache create");
  }
  if (response.status / 100 == 4 && response.status != 401 && response.status != 404) return {};
  const std::string what = fmt::format("{} answered with status {}", store.url(), response.status);
  if (response.status == 503) return make_error(ErrorCode::unavailable, what);
  return make_error(ErrorCode::ambiguous, what + ", but not as a store node that supports cache nodes");
}

}  // namespace

io::Task<Result<http::ClientResponse>> StoreClient::send_to(Server store, http::ClientRequest request) {
  // A client uses the prefix when it follows a Location field.
  if (!request.target.starts_with(store.prefix + "/")) request.target.insert(0, store.prefix);
  request.headers.set(cache_header, credential_);
  const io::TaskContext& context = co_await io::current_context();
  if (!context.request_id().empty()) request.headers.set(http::request_id_header, std::string(context.request_id()));
  const io::InPhase phase(context, io::Phase::peer);
  HANSA_CO_TRY(auto response, co_await http_.send(store.address, std::move(request)));
  stores_.note_response(store);
  HANSA_CO_RETURN_IF_ERROR(check_verdict(response, store));
  co_return response;
}

io::Task<Result<http::ClientResponse>> StoreClient::send_watched(Server store, http::ClientRequest request,
                                                                 bool& silent) {
  const auto waiting = stores_.await(store);
  io::StallLimit limit = [] { return store_silence_timeout; };
  io::ProgressCounter responses = [this, &store] { return stores_.responses(store); };
  auto response = co_await io::with_stall_timeout(std::move(limit), std::move(responses), send_to(store, request));
  if (response || response.error().code != ErrorCode::timeout) co_return response;
  silent = true;
  co_return make_error(ErrorCode::timeout, store.url() + " does not answer");
}

io::Task<Result<http::ClientResponse>> StoreClient::send(StoreKey key, http::ClientRequest request,
                                                         io::Duration attempt_timeout) {
  const bool reads = !request.body && (request.method == http::Method::get || request.method == http::Method::head);
  request.idempotent = reads;
  const auto body = request.body ? std::make_shared<WatchedBody>(std::move(request.body)) : nullptr;
  request.body = body;
  const StoreList::Order order = stores_.order(key.text, key.last);
  std::string reason = order.servers.empty() ? "none answers" : "";
  for (std::size_t i = 0; i < order.servers.size(); ++i) {
    const Server& store = order.servers[i];
    const bool has_alternative = reads && i + 1 < order.reachable;
    const std::uint64_t responses = stores_.responses(store);
    bool silent = false;
    auto attempt = send_watched(store, request, silent);
    if (has_alternative) attempt = io::with_deadline(attempt_timeout, std::move(attempt));
    auto response = co_await std::move(attempt);
    if (response) {
      stores_.set_state(store, io::PeerState::up);
      if (response->status == 503 && has_alternative) continue;
      if (key.answered_by != nullptr) *key.answered_by = store;
      co_return response;
    }
    const ErrorCode code = response.error().code;
    if (code == ErrorCode::cancelled || code == ErrorCode::invalid || (body && body->failed)) co_return response;
    if (code == ErrorCode::unauthenticated) co_return response;
    // A store node that answers other requests is only busy, and must remain a choice for later ones.
    silent = silent || (code == ErrorCode::timeout && stores_.responses(store) == responses);
    stores_.set_state(store, silent ? io::PeerState::down : io::PeerState::late);
    if (reason.empty()) reason = response.error().message;
    if (!reads && (code != ErrorCode::unavailable || (body && body->begun))) break;
  }
  co_return make_error(ErrorCode::unavailable, "this cache node cannot reach a store node: " + reason);
}

io::Task<void> StoreClient::probe(Server store) {
  http::ClientRequest request;
  request.target = heartbeat_path;
  request.idempotent = true;
  const auto response = co_await io::with_deadline(store_attempt_timeout, send_to(store, std::move(request)));
  if (response && response->status == 200) {
    stores_.set_state(store, io::PeerState::up);
  } else if (response || response.error().code != ErrorCode::timeout) {
    stores_.end_silence(store);  // Requests then report its own error, such as a refused credential.
  }
}

}  // namespace hansa::cache
