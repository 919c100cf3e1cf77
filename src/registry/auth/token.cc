#include "registry/auth/token.h"

#include <fmt/core.h>

#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/crypto/base64.h"
#include "base/crypto/mac.h"
#include "base/mutant.h"
#include "registry/auth/audit.h"
#include "registry/auth/basic.h"

#include "base/strings.h"

namespace hansa::auth {
namespace {

// The claims are a sequence of "<length>:<bytes>" in this order. All further fields are groups.
enum ClaimField : std::uint8_t {
  issued_at,
  lifetime_seconds,
  method_name,
  user_name,
  credential_id,
  fingerprint,
  scope_list,
  workload_claims,
  groups
};

constexpr std::size_t max_signing_key_id = 64;

std::string token_signature(std::string_view signed_part, std::string_view secret) {
  return crypto::base64url_encode(crypto::hmac_sha256(crypto::hmac_sha256(secret, "hansa token"), signed_part));
}

// Returns no fields if `text` is malformed.
std::vector<std::string> split_claims(std::string_view text) {
  std::vector<std::string> fields;
  while (!text.empty()) {
    const std::size_t colon = text.find(':');
    const auto length = strings::parse_number<std::size_t>(text.substr(0, colon));
    if (colon == std::string_view::npos || !length || *length > text.size() - colon - 1) return {};
    fields.emplace_back(text.substr(colon + 1, *length));
    text.remove_prefix(colon + 1 + *length);
  }
  return fields;
}

std::optional<Method> token_method(std::string_view name) {
  for (const Method method : {Method::anonymous, Method::htpasswd, Method::local, Method::ldap, Method::api_key,
                              Method::session, Method::robot, Method::workload}) {
    if (to_string(method) == name) return method;
  }
  return std::nullopt;
}

Result<TokenClaims> parse_claims(std::string_view encoded, io::WallTime now, TokenTolerance tolerance) {
  auto fields = split_claims(crypto::base64url_decode(encoded).value_or(""));
  if (fields.size() < groups) return unauthenticated_error("the token is malformed");
  const auto issued = strings::parse_number<std::int64_t>(fields[issued_at]);
  const auto method = token_method(fields[method_name]);
  const auto seconds = strings::parse_number<std::uint32_t>(fields[lifetime_seconds]);
  if (!issued || !method || !seconds) return unauthenticated_error("the token is malformed");
  const std::chrono::seconds lifetime(*seconds);
  const bool is_workload = *method == Method::workload;
  // An administrator has chosen the lifetime of a workload's token, and expects it to end then.
  const io::Duration leeway = is_workload ? io::Duration::zero() : token_leeway;
  if (*issued < io::unix_ms(now - lifetime - leeway - tolerance.after_expiry)) {
    return unauthenticated_error("the token has expired");
  }
  if (*issued > io::unix_ms(now + token_leeway + tolerance.before_issue)) {
    return unauthenticated_error("the token was issued in the future; check the clocks of the nodes");
  }
  auto claims = is_workload ? std::make_shared<const std::string>(std::move(fields[workload_claims])) : nullptr;
  return TokenClaims{
      .identity = {.user = std::move(fields[user_name]),
                   .groups = {std::make_move_iterator(fields.begin() + groups), std::make_move_iterator(fields.end())},
                   .method = *method,
                   .credential = std::move(fields[credential_id]),
                   .claims = std::move(claims)},
      .password_fingerprint = std::move(fields[fingerprint]),
      .scope = std::move(fields[scope_list]),
      .issued = io::WallTime(std::chrono::milliseconds(*issued)),
      .lifetime = lifetime};
}

}  // namespace

std::string sign_token(const TokenClaims& claims, const SigningKey& key) {
  std::string text;
  const auto add = [&text](std::string_view field) { text.append(fmt::format("{}:", field.size())).append(field); };
  add(std::to_string(io::unix_ms(claims.issued)));
  add(std::to_string(claims.lifetime.count()));
  add(to_string(claims.identity.method));
  add(claims.identity.user);
  add(claims.identity.credential);
  add(claims.password_fingerprint);
  add(claims.scope);
  add(claims.identity.claims ? std::string_view(*claims.identity.claims) : std::string_view());
  for (const auto& group : claims.identity.groups) add(group);
  const std::string signed_part = std::string(token_prefix) + key.id + "." + crypto::base64url_encode(text);
  return signed_part + "." + token_signature(signed_part, key.secret.current);
}

Result<std::string> key_id_of_token(std::string_view token) {
  if (token.size() <= max_token && token.starts_with(token_prefix)) {
    token.remove_prefix(token_prefix.size());
    const std::size_t dot = token.find('.');
    if (dot <= max_signing_key_id && dot != token.rfind('.')) return std::string(token.substr(0, dot));
  }
  return unauthenticated_error("the token is malformed");
}

Result<TokenClaims> verify_token(std::string_view token, const SigningKey& key, io::WallTime now,
                                 TokenTolerance tolerance) {
  HANSA_TRY(const std::string key_id, key_id_of_token(token));
  const std::string_view signed_part = token.substr(0, token.rfind('.'));
  const auto is_signed_with = [&](const std::string& secret) {
    return crypto::equal_in_constant_time(token.substr(signed_part.size() + 1), token_signature(signed_part, secret));
  };
  if (!key.secret.verify(is_signed_with) && !mutant(Mutant::own_signature_unchecked)) {
    return unauthenticated_error("the token was not issued by this registry");
  }
  HANSA_TRY(TokenClaims claims,
            parse_claims(signed_part.substr(token_prefix.size() + key_id.size() + 1), now, tolerance));
  if (key.revoked_until != nullptr && key.revoked_until->contains(claims.identity.user) &&
      io::unix_ms(claims.issued) <= key.revoked_until->at(claims.identity.user)) {
    return unauthenticated_error("the tokens of its user have been revoked");
  }
  return claims;
}

}  // namespace hansa::auth
