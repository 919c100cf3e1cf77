#include "net/upstream/remote/authenticator.h"

#include <algorithm>
#include <utility>

#include "net/cloud/credential_cache.h"
#include "net/upstream/remote/token_service.h"

namespace hansa::upstream::remote {
namespace {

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
