// An OpenID provider as a source of signed tokens: its discovery document (OpenID Connect Discovery 1.0) and its keys.
//
// Nothing is fetched before the first call, so a dead provider does not prevent a start. net/jose/refreshing_cache.h
// describes when both documents are fetched again. No call takes longer than fetch_timeout.
//
// Thread safety: may be used from any executor.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/io/http_client.h"
#include "base/io/task.h"
#include "base/log.h"
#include "base/result.h"
#include "net/cloud/guarded_client.h"
#include "net/jose/key.h"
#include "net/jose/refreshing_cache.h"
#include "net/jose/token.h"

namespace hansa::jose {

inline constexpr io::Duration issuer_refresh_interval = std::chrono::minutes(1);

struct IssuerOptions {
  std::string issuer;              // The discovery document must name exactly this issuer.
  std::string discovery_url = {};  // Empty for the issuer followed by "/.well-known/openid-configuration".
  io::HttpTls tls = {};
  bool check_token_issuer = true;  // False accepts any "iss" in a token that the provider's keys have signed.
  // A file with a bearer token for the requests of both documents, or empty. It is read for each fetch, because such
  // tokens rotate. See may_receive_token().
  std::string token_file = {};
  std::vector<std::string> allowed_hosts = {};     // See cloud::OutgoingPolicy.
  std::string allowed_hosts_key = "allowedHosts";  // The configuration key of `allowed_hosts`, for messages.

  // Returns true if a token with these claims says that it comes from this provider.
  bool is_named_by(const Claims& claims) const;
  bool operator==(const IssuerOptions&) const = default;
};

// What a provider publishes.
struct Provider {
  std::string document;  // The discovery document as a JSON object, for the fields that are not listed here.
  // Each URL is empty unless it is absolute and, if the discovery URL uses https, uses https too.
  std::string authorization_endpoint;
  std::string token_endpoint;
  std::string userinfo_endpoint;
  std::string end_session_endpoint;
  std::string jwks_uri;               // Never empty.
  std::vector<Algorithm> algorithms;  // Those of its ID tokens. Empty if it lists none, which permits all.
  KeySet keys;

  bool operator==(const Provider&) const = default;
};

std::string discovery_url(const IssuerOptions& options);
// Returns true if the token of `options` may be sent to `url`: the issuer's own origin, or an https server that only
// the issuer's own certificate authority can verify. A Kubernetes API server publishes its keys at its IP address.
// The target of a redirect never receives the token.
bool may_receive_token(std::string_view url, const IssuerOptions& options);
// Parses a discovery document, and leaves `keys` empty. Fails with ErrorCode::invalid.
Result<Provider> parse_discovery(std::string_view document, const IssuerOptions& options);

class Issuer {
 public:
  // The references and `disk` must outlive this object. `disk` may be null unless the options name a token file.
  Issuer(io::HttpClient& http, io::Clock& clock, Logger& log, IssuerOptions options, io::Disk* disk = nullptr);

  // Returns the same pointer for as long as the provider publishes the same documents. Fails with
  // ErrorCode::unavailable if they have never been fetched, or with cancelled.
  io::Task<Result<std::shared_ptr<const Provider>>> provider();
  // Returns what provider() would return if that needs no fetch, and null otherwise.
  std::shared_ptr<const Provider> fresh_provider() { return cache_.fresh(); }

  const IssuerOptions& options() const { return options_; }
  // Returns the client for requests to the endpoints that the provider publishes.
  cloud::GuardedClient& http() { return http_; }

  // Checks the issuer, the audience, the times and the signature. A token must have an expiry, and `audiences` must not
  // be empty. Returns the documents with which the token was verified. Fails like provider(), or with
  // ErrorCode::unauthenticated. Await the task before the arguments end.
  io::Task<Result<std::shared_ptr<const Provider>>> verify(const Token& token,
                                                           const std::vector<std::string>& audiences);

 private:
  io::Task<Result<Provider>> fetch();

  cloud::GuardedClient http_;
  io::Clock& clock_;
  io::Disk* const disk_;
  const IssuerOptions options_;
  RefreshingCache<Provider> cache_;
};

}  // namespace hansa::jose
