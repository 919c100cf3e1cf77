// HttpPeers is the production io::PeerNetwork. It uses authenticated HTTP/1.1 (see protocol.h), over TLS with the
// cluster's CA if one is configured.
//
//   auto peers = peer::HttpPeers::make(loops, random, {.self = id, .secret = secret, .tls = files}, resolver);
//   peers->serve(handler);
//   http::listen(loops, {.tls = peers->server_tls(), .limits = ...}, peers->handler(join), log);
//
// Both sides prove that they know the cluster secret. With TLS, both also present a certificate from the CA, and the
// target's must be for "<node id><identity_suffix>". The target serves each call at most once (see ReplayGuard).
//
// Besides the errors in base/io/peer_network.h, a call can fail with the handler's error, with unauthenticated if the
// secrets differ, or with ambiguous if the response has an invalid MAC. The request body is valid only until the
// handler returns, so the response body must not read from it.
//
// Thread safety: call() and call_join() must run on one of the given loops. Other methods may run on any thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/io/peer_network.h"
#include "base/io/random.h"
#include "base/key_ring.h"
#include "base/mutex.h"
#include "net/http/client/client.h"
#include "net/http/server/server.h"
#include "net/peer/protocol.h"

namespace hansa::peer {

inline constexpr std::size_t max_join_bytes = 64 * 1024;  // Maximum size of a join request or response.
// The maximum number of idle connections per event loop. Heartbeats visit the members in turn, so a pool smaller than
// the cluster would never have the right connection, and each ping would cost a TLS handshake.
inline constexpr std::size_t max_idle_peer_connections = 512;
// A pool smaller than the number of concurrent calls would close and open connections with every burst.
inline constexpr std::size_t max_idle_connections_per_peer = 64;
// The connections for a burst stay open until the next burst, but not for as long as a NAT gateway takes to forget
// them.
inline constexpr io::Duration peer_idle_timeout = std::chrono::seconds(230);
// An answer up to this size is read to its end even if the caller has left, because that is cheaper than a handshake.
inline constexpr std::size_t max_abandoned_answer_bytes = 64 * 1024;

struct PeerTls {
  std::string ca;  // Paths of PEM files. See net/pki/cluster_directory.h.
  std::string certificate;
  std::string key;
  http::ClientTls::Trust trust = http::ClientTls::Trust::ca_file;  // Which certificates of other members are accepted.
  bool requires_certificate = true;                                // Callers must present a certificate from the CA.
};

// Where a member reports the calls that it serves for the requests of other members.
struct CallReports {
  const io::Clock& clock;
  Logger& log;
  std::function<void(const io::RequestTrace&)> on_waits;  // Called on any event loop.
};

struct PeerOptions {
  io::NodeId self;
  KeyRing secret;              // The cluster secret.
  std::optional<PeerTls> tls;  // If absent, peers use plain HTTP and rely on the MACs alone.
  std::string identity_suffix = ".node.hansa";
  bool identity_is_host = false;  // Verifies certificates against the peer's host instead of its node id.
  http::ClientLimits limits = {.max_idle_per_target = max_idle_connections_per_peer,
                               .max_idle = max_idle_peer_connections,
                               .idle_timeout = peer_idle_timeout,
                               .abandoned_body_bytes = max_abandoned_answer_bytes};
  io::Traffic* traffic = nullptr;                        // Optional counter of body bytes. Must outlive HttpPeers.
  http::Pacer* pacer = nullptr;                          // If null, request bodies are not paced.
  std::size_t replay_capacity = 65'536;                  // The capacity of the ReplayGuard.
  std::shared_ptr<const CallReports> reports = nullptr;  // Optional.
};

// Returns the "host:port" of a member, or nullopt, which fails the call with ErrorCode::unavailable. It is invoked for
// every call.
using Resolver = std::function<std::optional<std::string>(io::NodeId)>;
// Handles a join request. The sender does not have the secret yet, so the handler must authenticate the request.
using JoinHandler = std::function<io::Task<Result<std::string>>(std::string request, std::string client_address)>;

class HttpPeers final : public io::PeerNetwork {
 public:
  // Blocks while it reads the TLS files. `loops` and `random` must outlive the result.
  static Result<std::unique_ptr<HttpPeers>> make(io::asio::EventLoops& loops, io::Random& random, PeerOptions options,
                                                 Resolver resolver);

  io::Task<Result<io::PeerResponse>> call(io::NodeId to, io::PeerRequest request) override;
  void serve(Handler handler) override;
  // Like call(), but sends the request to `address` instead of the address that the resolver knows.
  io::Task<Result<io::PeerResponse>> call_at(std::string address, io::NodeId to, io::PeerRequest request);
  // Replaces PeerOptions::secret. A stateless node learns the secret only from the metadata.
  void set_secret(KeyRing secret);
  // Sets the handler of one verb, which also applies while the node is starting or stopping.
  void serve_always(std::string verb, Handler handler);

  // Returns the handler for a dedicated peer listener, or for the requests under peer_path on the client listener. If
  // `join` is null, joins are rejected. This object must outlive that listener.
  http::Handler handler(JoinHandler join);
  std::optional<http::TlsFiles> server_tls() const;
  // Reloads the TLS files for outgoing calls. The listener must be reloaded separately.
  Result<void> reload_tls() { return client_->reload_tls(); }
  http::Client::Counters counters() const { return client_->counters(); }  // Of the outgoing calls.
  std::map<std::string, std::uint64_t> calls_by_verb() const;              // Counts the outgoing calls.

 private:
  HttpPeers(io::Random& random, PeerOptions options, Resolver resolver);
  KeyRing secret() const;
  static io::Task<http::Response> route(HttpPeers* self, JoinHandler join, http::Request* request);
  io::Task<http::Response> handle_call(http::Request* request);
  io::Task<http::Response> run(Call call, http::Request* request);
  http::Response respond(Reply reply, const std::string& nonce, std::shared_ptr<io::ByteSource> body = nullptr) const;
  io::Task<Result<http::ClientResponse>> send_call(const Call& call, const std::string& address,
                                                   const io::PeerRequest& request);

  io::Random& random_;
  const PeerOptions options_;
  const Resolver resolver_;
  std::unique_ptr<http::Client> client_;
  ReplayGuard guard_;
  mutable Mutex lock_;
  KeyRing secret_ HANSA_GUARDED_BY(lock_);
  std::map<std::string, std::string> boots_ HANSA_GUARDED_BY(lock_);  // The last known boot nonce at each address.
  std::map<std::string, std::shared_ptr<const Handler>> verb_handlers_ HANSA_GUARDED_BY(lock_);
  std::map<std::string, std::uint64_t> calls_ HANSA_GUARDED_BY(lock_);
  std::shared_ptr<const Handler> handler_ HANSA_GUARDED_BY(lock_);
};

// Returns the handler for the peer listener of a node that has no secret yet, and therefore serves only the join route.
http::Handler join_only_handler(JoinHandler join);

// Sends a join request, trusting only the CA with fingerprint `ca_sha256` (see TlsContext::pinned_client). If that is
// empty, the TLS settings of `client` apply.
io::Task<Result<std::string>> call_join(http::Client& client, std::string address, std::string ca_sha256,
                                        std::string request);

}  // namespace hansa::peer
