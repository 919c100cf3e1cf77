#include "registry/auth/own_tokens.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/crypto/mac.h"
#include "base/strings.h"

namespace hansa::auth {
namespace {

constexpr std::size_t max_bytes_of_all_groups = 2048;

// A user may be in hundreds of groups, which would not fit. Few are all kept, since any may get a role at any time.
std::vector<std::string> groups_for_token(const AuthSettings& settings, const Login& login) {
  const std::vector<std::string>& all = login.identity.groups;
  std::vector<std::string> kept;
  if (const TablePtr table = settings.namespaces != nullptr ? settings.namespaces->known() : nullptr) {
    if (strings::join(all, ",").size() <= max_bytes_of_all_groups) return all;
    kept = table->groups_with_roles(source_of(login), all);
  }
  for (const std::string& group : all) {
    if (settings.policy && settings.policy->uses_group(group) && std::ranges::count(kept, group) == 0) {
      kept.push_back(group);
    }
  }
  return kept;
}

}  // namespace

std::string fingerprint_of_own_token(const Credentials& credentials) {
  constexpr std::size_t digits = 16;
  const auto token = credentials.authorization ? after_scheme(*credentials.authorization, "bearer") : std::nullopt;
  if (!token || !token->starts_with(token_prefix)) return {};
  return crypto::hmac_sha256_hex(*token, "hansa upload").substr(0, digits);
}

Result<TokenClaims> OwnTokens::claims_for(const Admission& caller) const {
  const Identity& identity = caller.login.identity;
  if (caller.own_token || identity.method == Method::bearer || identity.method == Method::workload) {
    // A stolen token could otherwise be renewed forever.
    return unauthenticated_error("a token cannot be exchanged for another token");
  }
  TokenClaims claims{
      .identity = {}, .password_fingerprint = caller.login.password_fingerprint, .issued = clock_.wall()};
  if (caller.login.identity.method == Method::session) claims.password_fingerprint.clear();
  // The client presents its certificate with every request, so the token need not stand in for it.
  if (identity.method == Method::certificate) return claims;
  if (identity.method == Method::htpasswd &&
      (htpasswd_ == nullptr || htpasswd_->fingerprint(identity.user) != claims.password_fingerprint)) {
    return unauthenticated_error("the password was changed while it was being checked");
  }
  claims.identity = {.user = identity.user, .groups = {}, .method = identity.method, .credential = identity.credential};
  if (identity.credential.empty()) claims.identity.credential = caller.login.subject;
  if (identity.method == Method::ldap) claims.identity.groups = groups_for_token(settings_, caller.login);
  return claims;
}

// A second exchange keeps the time of the first, so that it escapes neither the expiry nor a revocation.
io::Task<Result<IssuedToken>> OwnTokens::exchange(const Login& workload) const {
  HANSA_CO_TRY(const SigningKey key, co_await settings_.signing_keys->current());
  const ExchangeTerms& terms = workload.exchange.value();
  const io::WallTime now = clock_.wall();
  const TokenClaims claims{.identity = {.user = workload.identity.user,
                                        .groups = {},
                                        .method = Method::workload,
                                        .credential = terms.issuer,
                                        .claims = workload.identity.claims},
                           .issued = terms.issued.value_or(now),
                           .lifetime = terms.lifetime};
  std::string token = sign_token(claims, key);
  if (token.size() > max_token) {
    co_return make_error(ErrorCode::invalid, Subject::request,
                         fmt::format("the workload's claims do not fit into a token of {} bytes; let {} send fewer "
                                     "claims, or remove its exchangeLifetime from http.auth.bearer.oidc",
                                     max_token, terms.issuer));
  }
  // Clients take 0 for a missing value, and then assume a minute.
  const auto left = std::chrono::floor<std::chrono::seconds>(claims.issued + claims.lifetime - now);
  co_return IssuedToken{.token = std::move(token), .expires_in = std::max(left, std::chrono::seconds(1))};
}

io::Task<Result<IssuedToken>> OwnTokens::issue(const Admission& caller, const std::vector<std::string>& scopes) const {
  if (caller.login.exchange) co_return co_await exchange(caller.login);
  HANSA_CO_TRY(TokenClaims claims, claims_for(caller));
  TokenScope scope;
  for (const auto& list : scopes) scope.add(list);
  claims.scope = scope.text();
  HANSA_CO_TRY(const SigningKey key, co_await settings_.signing_keys->current());
  std::string token = sign_token(claims, key);
  if (token.size() > max_token) {
    co_return make_error(ErrorCode::invalid, Subject::request,
                         fmt::format("the scopes and the user's groups do not fit into a token of {} bytes; request "
                                     "fewer scopes, or log in with an API key",
                                     max_token));
  }
  co_return IssuedToken{.token = std::move(token), .expires_in = token_lifetime};
}

io::Task<Result<TokenLogin>> OwnTokens::check(std::string_view token, const Credentials& credentials) const {
  HANSA_CO_TRY(std::string key_id, key_id_of_token(token));
  HANSA_CO_TRY(const std::optional<SigningKey> key,
               co_await settings_.signing_keys->find(std::move(key_id), credentials.client));
  if (!key) co_return unauthenticated_error("the token's signing key is unknown or has been retired");
  const std::string& upload = credentials.target.upload;
  // A token that was sent as a password has no fingerprint.
  const std::string uploader = upload.empty() ? std::string() : fingerprint_of_own_token(credentials);
  const bool began_upload = !uploader.empty() && upload.contains(uploader);
  const io::Duration skew = clock_.max_skew();
  const TokenTolerance tolerance{.before_issue = skew, .after_expiry = began_upload ? upload_token_grace : skew};
  HANSA_CO_TRY(const TokenClaims claims, verify_token(token, *key, clock_.wall(), tolerance));
  if (claims.identity.method == Method::workload) {
    HANSA_CO_TRY(Login workload, co_await resolve_workload(claims));
    co_return TokenLogin{.login = std::move(workload), .scope = nullptr};
  }
  Verdict login = co_await resolve(claims);
  if (login && !*login)
    login = unauthenticated_error("the password, session or API key of the token is no longer valid");
  if (!login) co_return refusal_of_user(std::move(login).error(), claims.identity.user);
  auto scope = std::make_shared<TokenScope>();
  scope->add(claims.scope);
  co_return TokenLogin{.login = **std::move(login), .scope = std::move(scope)};
}

io::Task<Result<Login>> OwnTokens::resolve_workload(const TokenClaims& claims) const {
  std::optional<Login> login;
  if (settings_.workloads) {
    HANSA_CO_TRY(login, co_await settings_.workloads->resolve(claims.identity));
  }
  if (!login || !login->exchange) {
    co_return unauthenticated_error("the issuer of the workload has been removed, or no longer permits the exchange");
  }
  // A revocation names the user, so it would miss a token whose user has changed.
  if (login->identity.user != claims.identity.user) {
    co_return unauthenticated_error("claimMapping gives the workload another name than at the exchange");
  }
  login->exchange->issued = claims.issued;
  login->exchange->lifetime = claims.lifetime;
  co_return *std::move(login);
}

io::Task<Verdict> OwnTokens::resolve(const TokenClaims& claims) const {
  const Identity& named = claims.identity;
  if (named.method == Method::session || named.method == Method::api_key) {
    if (!settings_.resolver) co_return std::nullopt;
    co_return co_await settings_.resolver->resolve(named);
  }
  if (named.method == Method::robot) {
    if (settings_.namespaces == nullptr) co_return std::nullopt;
    co_return co_await settings_.namespaces->robot_resolver().resolve(named);
  }
  Login login{.identity = named, .password_fingerprint = claims.password_fingerprint};
  login.subject = std::exchange(login.identity.credential, {});
  if (named.method == Method::local) {
    if (!settings_.stored_users) co_return std::nullopt;
    co_return co_await settings_.stored_users->refresh(login);
  }
  if (named.method == Method::htpasswd &&
      (htpasswd_ == nullptr || !htpasswd_->still_holds(named.user, claims.password_fingerprint, claims.issued))) {
    co_return std::nullopt;
  }
  co_return login;
}

}  // namespace hansa::auth
