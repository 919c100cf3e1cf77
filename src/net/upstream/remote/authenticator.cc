#include "net/upstream/remote/authenticator.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <ranges>
#include <string_view>
#include <utility>

#include "base/crypto/base64.h"
#include "base/json.h"
#include "net/cloud/credential_cache.h"
#include "net/cloud/exchange.h"
#include "net/http/protocol/text.h"

namespace hansa::upstream::remote {
namespace {

// Requests to the token service that a registry names in its challenge (the distribution project's "Token
// Authentication Specification" and "OAuth2 Token Authentication").

struct TokenQuery {
  Url realm;
  Challenge challenge;
  credentials::Login login;
  bool trusted = true;  // False if the challenge came from the target of a redirect.
};

constexpr std::size_t max_token_response_bytes = 256 * KiB;
constexpr std::uint64_t default_token_seconds = 60;  // The specification's lifetime for a token that states none.
constexpr std::uint64_t max_token_seconds = 3600;

// Returns the value of an Authorization header.
std::string basic_authorization(const credentials::Login& login) {
  return "Basic " + crypto::base64_encode(login.username + ":" + login.password);
}

Message token_get(const TokenQuery& query) {
  cloud::Query parameters;
  if (!query.challenge.service.empty()) parameters.emplace_back("service", query.challenge.service);
  for (const auto scope : std::views::split(query.challenge.scope, ' ')) {
    if (!scope.empty()) parameters.emplace_back("scope", std::string_view(scope));
  }
  Message message{.url = query.realm, .trusted = query.trusted};
  if (!parameters.empty()) {
    message.url.query += (query.realm.query.empty() ? "?" : "&") + cloud::encode_query(parameters);
  }
  if (!query.login.is_anonymous()) message.headers.emplace_back("Authorization", basic_authorization(query.login));
  return message;
}

Message token_post(const TokenQuery& query) {
  return {.method = "POST",
          .url = query.realm,
          .headers = {{"Content-Type", "application/x-www-form-urlencoded"}},
          .body = cloud::encode_query({{"grant_type", "refresh_token"},
                                       {"refresh_token", query.login.password},
                                       {"service", query.challenge.service},
                                       {"scope", query.challenge.scope},
                                       {"client_id", "hansa"}})};
}

io::Task<Result<io::HttpAnswer>> call_realm(const Transport& transport, const TokenQuery& query) {
  if (query.login.username == credentials::identity_token_user) {
    const Message post = token_post(query);
    HANSA_CO_TRY(io::HttpAnswer answer, co_await transport.send(post));
    if (cloud::is_success(answer.status) || io::is_transient_status(answer.status)) co_return answer;
    // Many services lack the POST method, and accept the token as a password instead.
    co_await transport.drain(answer);
  }
  Message message = token_get(query);
  for (int redirects = 0;; ++redirects) {
    HANSA_CO_TRY(io::HttpAnswer answer, co_await transport.send(message));
    const auto location = cloud::redirect_location(answer);
    if (!location || redirects == max_redirects) co_return answer;
    auto next = cloud::resolve_url(message.url, *location);
    if (!next) co_return make_error(ErrorCode::unavailable, "the token service redirected: " + next.error().message);
    if (next->origin != message.url.origin) {
      message.headers.clear();
      message.trusted = false;
    }
    message.url = std::move(*next);
  }
}

// Returns a bearer token. Fails with ErrorCode::unauthenticated if the service refuses, and otherwise with a transient
// error or ErrorCode::cancelled. `transport` and `query` must outlive the task.
io::Task<Result<cloud::Expiring<std::string>>> fetch_token(const Transport& transport, const TokenQuery& query,
                                                           io::WallTime now) {
  HANSA_CO_TRY(io::HttpAnswer answer, co_await call_realm(transport, query));
  const std::string service = "the token service " + query.realm.origin + query.realm.path;
  if (!cloud::is_success(answer.status)) {
    co_await transport.drain(answer);  // The body is not quoted, because it may repeat the credentials.
    const bool refused = answer.status == 400 || answer.status == 401 || answer.status == 403;
    co_return make_error(refused ? ErrorCode::unauthenticated : ErrorCode::unavailable,
                         fmt::format("{} answered HTTP {}", service, answer.status));
  }
  const auto body = co_await transport.read(answer, max_token_response_bytes);
  if (!body && body.error().code != ErrorCode::too_large) co_return body.error();
  const Json json = parse_json(body.value_or(""));
  std::string token = json_text(json, "token");
  if (token.empty()) token = json_text(json, "access_token");
  if (token.empty() || !http::is_valid_field("Authorization", token)) {
    co_return make_error(ErrorCode::unavailable, service + " returned no usable token");
  }
  // issued_at is ignored, because it would make the lifetime depend on two clocks.
  const auto seconds = http::parse_decimal(json_text(json, "expires_in")).value_or(default_token_seconds);
  co_return cloud::Expiring<std::string>{std::move(token),
                                         now + std::chrono::seconds(std::min(seconds, max_token_seconds))};
}

std::string audience_key(const Authenticator::Audience& audience) {
  return (audience.trusted ? "" : audience.url.origin) + " " + audience.scope;
}

}  // namespace

// A refused token is dropped together with its cache. Requests that fail with it later thus cannot discard its
// successor.
struct Authenticator::Token {
  Token(const cloud::DriverPorts& ports, const Transport& transport, TokenQuery asked)
      : query(std::move(asked)), cache(ports.clock, ports.log, [this, &ports, &transport] {
          return fetch_token(transport, query, ports.clock.wall());
        }) {}

  const TokenQuery query;
  cloud::CredentialCache<std::string> cache;
};

Authenticator::Authenticator(const cloud::DriverPorts& ports, const Transport& transport,
                             credentials::Provider& provider, cloud::Endpoint registry)
    : ports_(ports), transport_(transport), provider_(provider), registry_(std::move(registry)) {}

io::Task<Result<Authenticator::Grant>> Authenticator::authorize(Audience audience, std::optional<Challenge> challenge) {
  if (challenge) {
    if (challenge->scope.empty()) challenge->scope = audience.scope;
    remember(audience, *challenge);
  }
  Grant grant;
  grant.challenge = challenge ? std::move(challenge) : expected_challenge(audience);
  if (!grant.challenge) co_return grant;

  Result<credentials::Login> login = credentials::Login{};
  if (audience.trusted) login = co_await provider_.get(registry_);
  if (!login) {
    // ErrorCode::denied would make a broken helper look like a missing repository.
    const bool cancelled = login.error().code == ErrorCode::cancelled;
    co_return make_error(cancelled ? ErrorCode::cancelled : ErrorCode::unavailable,
                         "credentialHelper: " + login.error().message);
  }
  grant.has_login = !login->is_anonymous();
  if (grant.challenge->scheme == Challenge::Scheme::basic) {
    if (grant.has_login) grant.header = basic_authorization(*login);
    co_return grant;
  }

  HANSA_CO_TRY(grant, find_token(audience, std::move(grant), std::move(*login)));
  auto token = co_await grant.token->cache.get();
  if (token) {
    grant.header = "Bearer " + *token;
    co_return grant;
  }
  Error error = std::move(token).error();
  if (error.code == ErrorCode::cancelled) co_return error;
  // The registry may name another token service by now, so the next request asks it again.
  forget(audience, grant.token, true);
  if (error.code != ErrorCode::unauthenticated) co_return error;
  if (grant.has_login) provider_.invalidate(registry_);
  error.code = ErrorCode::denied;
  error.message += grant.has_login ? "; check the credentials" : "; no credentials are configured";
  co_return error;
}

void Authenticator::discard(const Audience& audience, const Grant& grant) {
  if (grant.token) {
    forget(audience, grant.token, false);
  } else if (grant.has_login) {
    provider_.invalidate(registry_);
  }
}

std::optional<Challenge> Authenticator::expected_challenge(const Audience& audience) {
  const MutexLock lock(mutex_);
  const auto entry = entries_.find(audience_key(audience));
  if (entry != entries_.end()) return entry->second.token->query.challenge;
  if (!audience.trusted || !usual_) return std::nullopt;
  Challenge challenge = *usual_;
  challenge.scope = audience.scope;
  return challenge;
}

void Authenticator::remember(const Audience& audience, const Challenge& challenge) {
  if (!audience.trusted) return;
  const MutexLock lock(mutex_);
  // A registry that rewrites names has scopes that cannot be predicted.
  usual_ = challenge.scope == audience.scope ? std::optional(challenge) : std::nullopt;
}

Result<Authenticator::Grant> Authenticator::find_token(const Audience& audience, Grant grant,
                                                       credentials::Login login) {
  auto realm = cloud::resolve_url(audience.url, grant.challenge->realm);
  Result<void> usable;
  if (!realm) {
    usable = realm.error();
  } else if (realm->origin != audience.url.origin) {  // A server that is its own token service learns nothing new.
    usable = cloud::check_credentials_endpoint(*realm, transport_.policy());
  }
  if (!usable) {
    forget(audience, nullptr, true);
    return make_error(ErrorCode::unavailable, "the token service is unusable: " + usable.error().message);
  }
  const MutexLock lock(mutex_);
  Entry& entry = entries_[audience_key(audience)];
  entry.used = ports_.clock.monotonic();
  grant.is_new = !entry.token || entry.token->query.challenge != *grant.challenge || entry.token->query.login != login;
  if (grant.is_new) {
    entry.token = std::make_shared<Token>(
        ports_, transport_, TokenQuery{std::move(*realm), *grant.challenge, std::move(login), audience.trusted});
  }
  grant.token = entry.token;
  if (entries_.size() > max_scopes) {
    entries_.erase(std::ranges::min_element(entries_, {}, [](const auto& pair) { return pair.second.used; }));
  }
  return grant;
}

void Authenticator::forget(const Audience& audience, const std::shared_ptr<Token>& token, bool also_challenge) {
  const MutexLock lock(mutex_);
  const auto entry = entries_.find(audience_key(audience));
  if (entry != entries_.end() && entry->second.token == token) entries_.erase(entry);
  if (also_challenge && audience.trusted) usual_.reset();
}

}  // namespace hansa::upstream::remote
