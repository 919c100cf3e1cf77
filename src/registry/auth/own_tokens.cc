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

io::Task<Result<IssuedToken>> OwnTokens::issue(const Admission& caller, const std::vector<std::string>& scopes) const {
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
  const bool began_upload = !upload.empty() && upload.contains(fingerprint_of_own_token(credentials));
  const io::Duration skew = clock_.max_skew();
  const TokenTolerance tolerance{.before_issue = skew, .after_expiry = began_upload ? upload_token_grace : skew};
  HANSA_CO_TRY(const TokenClaims claims, verify_token(token, *key, clock_.wall(), tolerance));
  Verdict login = co_await resolve(claims);
  if (login && !*login)
    login = unauthenticated_error("the password, session or API key of the token is no longer valid");
  if (!login) co_return refusal_of_user(std::move(login).error(), claims.identity.user);
  auto scope = std::make_shared<TokenScope>();
  scope->add(claims.scope);
  co_return TokenLogin{.login = **std::move(login), .scope = std::move(scope)};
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
