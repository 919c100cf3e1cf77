// The format of Hansa's own bearer tokens: "hansa1.<key id>.<claims>.<signature>". The last two parts are base64url,
// and the signature is an HMAC-SHA256 of everything before it. There is no algorithm field to confuse. The claims are
// readable, and hold no password or key. Pure functions.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>

#include "base/io/clock.h"
#include "base/result.h"
#include "registry/auth/access.h"
#include "registry/auth/signing_keys.h"

namespace hansa::auth {

inline constexpr std::string_view token_prefix = "hansa1.";
// In bytes. It fits into a header line of 8 KiB, which is the default limit of common proxies.
inline constexpr std::size_t max_token = 8000;
inline constexpr std::chrono::seconds token_lifetime = std::chrono::minutes(5);  // The lifetime reported to clients.
// Extra validity that allows for requests in transit and clock skew between nodes.
inline constexpr std::chrono::seconds token_leeway = std::chrono::minutes(5);
// The longest lifetime of a token that a workload gets in exchange for its own. Such a token has no token_leeway.
inline constexpr std::chrono::seconds max_exchange_lifetime = std::chrono::hours(12);
// For this long after its expiry, a token may still finish an upload that it began. A proxy that buffers a slow body
// delivers the token only with the last byte, and docker does not repeat a layer after a 401.
inline constexpr std::chrono::seconds upload_token_grace = std::chrono::hours(24);

// Further time for which a token is accepted.
struct TokenTolerance {
  io::Duration before_issue{};
  io::Duration after_expiry{};
};

struct TokenClaims {
  Identity identity;                      // Only a workload has `claims`.
  std::string password_fingerprint = {};  // See Login::password_fingerprint.
  std::string scope = {};                 // See TokenScope::text().
  io::WallTime issued = {};               // Kept to the millisecond.
  std::chrono::seconds lifetime = token_lifetime;
};

std::string sign_token(const TokenClaims& claims, const SigningKey& key);

// Returns the id of the key that `token` names. Fails with unauthenticated if the token is malformed.
Result<std::string> key_id_of_token(std::string_view token);

// Fails with unauthenticated if the token is malformed, was not signed with `key`, is revoked or is not valid at
// `now`.
Result<TokenClaims> verify_token(std::string_view token, const SigningKey& key, io::WallTime now,
                                 TokenTolerance tolerance = {});

}  // namespace hansa::auth
