// The calling side of HttpPeers. The serving side is in serve.cc.
#include "net/peer/http_peers.h"

#include <fmt/core.h>

#include "net/http/protocol/request_id.h"

namespace hansa::peer {
namespace {

constexpr int max_attempts = 2;  // The second attempt follows a boot nonce challenge.
// Pods get new addresses all the time. Forgetting the boot nonces costs one challenge per address.
constexpr std::size_t max_known_boots = 4096;

Error unauthenticated_reply_error(const io::NodeId& to, int status) {
  if (status == unauthorized) {
    return make_error(
        ErrorCode::unauthenticated,
        "node " + to.value() + " has a different cluster secret; one of the two nodes belongs to another cluster");
  }
  return make_error(ErrorCode::ambiguous,
                    "the response from the address of node " + to.value() + " is not signed with the cluster secret");
}

}  // namespace

HttpPeers::HttpPeers(io::Random& random, PeerOptions options, Resolver resolver)
    : random_(random),
      options_(std::move(options)),
      resolver_(std::move(resolver)),
      guard_(random, options_.replay_capacity),
      secret_(options_.secret) {}

void HttpPeers::set_secret(KeyRing secret) {
  const MutexLock lock(lock_);
  secret_ = std::move(secret);
}

KeyRing HttpPeers::secret() const {
  const MutexLock lock(lock_);
  return secret_;
}

std::map<std::string, std::uint64_t> HttpPeers::calls_by_verb() const {
  const MutexLock lock(lock_);
  return calls_;
}

Result<std::unique_ptr<HttpPeers>> HttpPeers::make(io::asio::EventLoops& loops, io::Random& random, PeerOptions options,
                                                   Resolver resolver) {
  if (options.secret.current.empty()) {
    return make_error(ErrorCode::invalid, Subject::config, "members cannot talk without the cluster's secret");
  }
  std::unique_ptr<HttpPeers> peers(new HttpPeers(random, std::move(options), std::move(resolver)));
  http::ClientOptions client{.tls = std::nullopt,
                             .limits = peers->options_.limits,
                             .traffic = peers->options_.traffic,
                             .pacer = peers->options_.pacer};
  if (const auto& tls = peers->options_.tls)
    client.tls = http::ClientTls{tls->ca, tls->certificate, tls->key, tls->trust};
  HANSA_TRY(peers->client_, http::Client::make(loops, std::move(client)));
  return peers;
}

io::Task<Result<http::ClientResponse>> HttpPeers::send_call(const Call& call, const std::string& address,
                                                            const io::PeerRequest& request) {
  HANSA_CO_TRY(http::Headers headers, call_headers(call, secret().current));
  const io::TaskContext& context = co_await io::current_context();
  if (!context.request_id().empty())
    headers.add(std::string(http::request_id_header), std::string(context.request_id()));
  const io::InPhase phase(context, io::Phase::peer);
  http::ClientRequest message;
  message.method = http::Method::post;
  message.target = std::string(peer_path) + call.verb;
  message.headers = std::move(headers);
  message.body = request.body;
  // Send the body only once the call is admitted, so that a challenge does not consume it.
  message.expect_continue = true;
  message.idempotent = true;  // Retrying is safe, because the target's ReplayGuard rejects duplicates.
  if (options_.tls && !options_.identity_is_host) message.identity = call.to + options_.identity_suffix;
  co_return co_await client_->send(address, std::move(message));
}

io::Task<Result<io::PeerResponse>> HttpPeers::call(io::NodeId to, io::PeerRequest request) {
  auto address = resolver_(to);
  if (!address) co_return make_error(ErrorCode::unavailable, "no address is known for node " + to.value());
  co_return co_await call_at(*std::move(address), std::move(to), std::move(request));
}

io::Task<Result<io::PeerResponse>> HttpPeers::call_at(std::string address, io::NodeId to, io::PeerRequest request) {
  for (int attempt = 0; attempt < max_attempts; ++attempt) {
    Call call{.verb = request.verb,
              .arguments = request.arguments,
              .from = options_.self.value(),
              .to = to.value(),
              .boot = {},
              .nonce = random_.hex(nonce_bytes),
              .body = request.body != nullptr};
    {
      const MutexLock lock(lock_);
      if (boots_.size() > max_known_boots) boots_.clear();
      call.boot = boots_[address];
      ++calls_[call.verb];
    }
    HANSA_CO_TRY(auto response, co_await send_call(call, address, request));
    auto reply = read_reply(response.status, response.headers);
    const auto is_signed_with = [&](const std::string& key) {
      return has_valid_mac(*reply, response.headers, call.nonce, key);
    };
    if (!reply || !secret().verify(is_signed_with)) {
      co_return unauthenticated_reply_error(to, response.status);
    }
    if (reply->status == succeeded) {
      co_return io::PeerResponse{std::move(reply->text), reply->body ? std::move(response.body) : nullptr};
    }
    if (reply->status == repeated) {
      co_return make_error(ErrorCode::ambiguous,
                           "node " + to.value() + " received the request, but its response was lost");
    }
    if (reply->status != challenge) co_return read_error(reply->text);
    const MutexLock lock(lock_);
    boots_[address] = std::move(reply->text);
  }
  co_return make_error(ErrorCode::unavailable, "node " + to.value() + " keeps changing its boot nonce; try again");
}

io::Task<Result<std::string>> read_text(io::ByteSource& source, std::size_t limit) {
  std::string text;
  std::size_t got = 0;
  for (;;) {
    // Grow the buffer only as data arrives, because an unauthenticated client could connect and send nothing.
    if (got == text.size()) text.resize(std::min(std::max(2 * got, 4 * KiB), limit + 1));
    const Bytes space(reinterpret_cast<std::byte*>(text.data()) + got, text.size() - got);
    HANSA_CO_TRY(const std::size_t bytes, co_await source.read(space));
    if (bytes == 0) break;
    got += bytes;
    if (got > limit) {
      co_return make_error(ErrorCode::too_large, fmt::format("more than {} bytes in a join message", limit));
    }
  }
  text.resize(got);
  co_return text;
}

io::Task<Result<std::string>> call_join(http::Client& client, std::string address, std::string ca_sha256,
                                        std::string request) {
  if (request.size() > max_join_bytes) co_return make_error(ErrorCode::too_large, "the join request is too large");
  http::ClientRequest message;
  message.method = http::Method::post;
  message.target = join_path;
  message.length = request.size();
  message.body = std::make_shared<TextSource>(std::move(request));
  message.pinned_ca = std::move(ca_sha256);
  HANSA_CO_TRY(auto response, co_await client.send(std::move(address), std::move(message)));
  if (response.status != succeeded) {
    HANSA_CO_TRY(const Reply reply, read_reply(response.status, response.headers));
    co_return read_error(reply.text);
  }
  co_return co_await read_text(*response.body, max_join_bytes);
}

}  // namespace hansa::peer
