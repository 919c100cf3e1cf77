// JSON Web Tokens (RFC 7519) in the compact serialization of JWS (RFC 7515). Encrypted tokens are not supported.
//
// Only keys that the caller supplies are trusted. The header fields "jwk", "jku", "x5c" and "x5u" are ignored, and a
// token with a "crit" field is refused. Every failure is ErrorCode::unauthenticated. Its message is meant for the log,
// not for the client, and contains no part of the token.
//
// Thread safety: the functions keep no state.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/io/clock.h"
#include "base/result.h"
#include "net/jose/key.h"

namespace hansa::jose {

inline constexpr std::size_t max_token_bytes = 64 * KiB;
// A token without a key id is tried with at most this many keys, which bounds the work that a forged one can cause.
inline constexpr std::size_t max_keys_tried = 8;
// The issuer's clock may be ahead by this much. An expired token gets no such allowance.
inline constexpr io::Duration max_clock_skew = std::chrono::minutes(1);

struct Claims {
  std::string json;                    // All claims as a JSON object, without duplicate names and of bounded depth.
  std::string issuer;                  // "iss", or empty.
  std::string subject;                 // "sub", or empty.
  std::vector<std::string> audiences;  // "aud", which may be a string or a list.
  std::optional<io::WallTime> expires;
  std::optional<io::WallTime> not_before;
  std::optional<io::WallTime> issued;
};

// A well-formed token. Nothing in it may be trusted before verify_signature() and check_claims() have succeeded.
struct Token {
  Algorithm algorithm = Algorithm::rs256;
  std::string key_id;  // "kid", or empty.
  Claims claims;
  std::string signed_text;  // The encoded header and payload.
  std::string signature;    // Raw bytes.
};

Result<Token> parse_token(std::string_view compact);

// Returns the claims of anything that has the form of a JWT, whatever its header and its signature are. Use it only to
// decide who is responsible for a token.
std::optional<Claims> peek_claims(std::string_view compact);

// Reads Claims::json again. Returns nullopt if it is malformed.
std::optional<Claims> parse_claims(std::string_view json);

// Succeeds if one of `keys` made the signature. If both the token and a key have an id, they must be equal.
Result<void> verify_signature(const Token& token, const KeySet& keys);

struct Expectations {
  std::vector<std::string> issuers = {};    // "iss" must be one of these. An empty list accepts any issuer.
  std::vector<std::string> audiences = {};  // "aud" must contain one of these. An empty list accepts any audience.
};

// Checks the issuer, the audience, "exp", "nbf" and "iat". A token must have an expiry.
Result<void> check_claims(const Claims& claims, const Expectations& expected, io::WallTime now);

// Converts a NumericDate, which is seconds since 1970. Values beyond the range of io::WallTime are clamped.
io::WallTime numeric_date(double seconds);

}  // namespace hansa::jose
