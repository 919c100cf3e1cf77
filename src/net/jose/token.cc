#include "net/jose/token.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/crypto/base64.h"
#include "base/json.h"
#include "base/mutant.h"
#include "net/jose/json.h"

namespace hansa::jose {
namespace {

Error refusal(std::string reason) {
  return make_error(ErrorCode::unauthenticated, "the token " + std::move(reason));
}

// The three parts of the compact serialization, still encoded.
struct Parts {
  std::string_view header;
  std::string_view payload;
  std::string_view signature;
};

std::optional<Parts> split_token(std::string_view compact) {
  if (compact.size() > max_token_bytes || std::ranges::count(compact, '.') != 2) return std::nullopt;
  const std::size_t first = compact.find('.');
  const std::size_t second = compact.rfind('.');
  return Parts{compact.substr(0, first), compact.substr(first + 1, second - first - 1), compact.substr(second + 1)};
}

std::optional<Json> decode_object(std::string_view encoded) {
  return parse_object(crypto::base64url_decode(encoded).value_or(""));
}

// Each reader returns false if the member is present with the wrong type.
bool read_member(const Json& value, std::string& out) {
  if (value.is_string()) out = value.get<std::string>();
  return value.is_string() || value.is_null();
}

bool read_member(const Json& value, std::optional<io::WallTime>& out) {
  if (value.is_number()) out = numeric_date(value.get<double>());
  return value.is_number() || value.is_null();
}

bool read_member(const Json& value, std::vector<std::string>& out) {
  if (value.is_object()) return false;
  for (const Json& element : value) {  // A scalar is its own only element, and null has none.
    if (!element.is_string()) return false;
    out.push_back(element.get<std::string>());
  }
  return true;
}

std::optional<Claims> read_claims(const std::optional<Json>& object) {
  if (!object) return std::nullopt;
  const auto read = [&object](const char* name, auto& out) { return read_member(json_member(*object, name), out); };
  Claims claims;
  if (!read("iss", claims.issuer) || !read("sub", claims.subject) || !read("aud", claims.audiences) ||
      !read("exp", claims.expires) || !read("nbf", claims.not_before) || !read("iat", claims.issued)) {
    return std::nullopt;
  }
  // Every later reader sees exactly the values that were checked here, even if the token repeats a name.
  claims.json = format_json(*object);
  return claims;
}

std::optional<Claims> decode_claims(std::string_view payload) {
  return read_claims(decode_object(payload));
}

}  // namespace

std::optional<Claims> parse_claims(std::string_view json) {
  return read_claims(parse_object(json));
}

io::WallTime numeric_date(double seconds) {
  constexpr double latest = 9e9;  // The year 2255. Nanoseconds overflow in 2262.
  const std::chrono::duration<double> clamped(std::clamp(seconds, 0.0, latest));
  return io::WallTime(std::chrono::duration_cast<std::chrono::milliseconds>(clamped));
}

Result<Token> parse_token(std::string_view compact) {
  const std::optional<Parts> parts = split_token(compact);
  if (!parts) return refusal(fmt::format("is not a signed JWT of at most {} bytes", max_token_bytes));
  const std::optional<Json> header = decode_object(parts->header);
  Token token;
  if (!header || !read_member(json_member(*header, "kid"), token.key_id)) return refusal("has a malformed header");
  const std::optional<Algorithm> algorithm = parse_algorithm(json_text(*header, "alg"));
  if (!algorithm) return refusal("is not signed with RSA, ECDSA or EdDSA");
  if (header->contains("crit")) return refusal("requires an extension of JWS");
  std::optional<Claims> claims = decode_claims(parts->payload);
  if (!claims) return refusal("has malformed claims");
  std::optional<std::string> signature = crypto::base64url_decode(parts->signature);
  if (!signature) return refusal("has a malformed signature");
  token.algorithm = *algorithm;
  token.claims = std::move(*claims);
  token.signed_text = compact.substr(0, compact.rfind('.'));
  token.signature = std::move(*signature);
  return token;
}

std::optional<Claims> peek_claims(std::string_view compact) {
  const std::optional<Parts> parts = split_token(compact);
  return parts ? decode_claims(parts->payload) : std::nullopt;
}

Result<void> verify_signature(const Token& token, const KeySet& keys) {
  std::size_t tried = 0;
  for (const PublicKey& key : keys) {
    if ((!token.key_id.empty() && !key.id.empty() && key.id != token.key_id) || !key.permits(token.algorithm)) continue;
    if (++tried > max_keys_tried) {
      return refusal(fmt::format(
          "has a wrong signature for the first {} keys, and no more are tried; give the token and the keys a key id",
          max_keys_tried));
    }
    if (key.verifies(token.algorithm, token.signed_text, token.signature) || mutant(Mutant::signature_unchecked))
      return {};
  }
  return refusal(tried == 0 ? "names no known key that permits its algorithm" : "has a wrong signature");
}

Result<void> check_claims(const Claims& claims, const Expectations& expected, io::WallTime now) {
  if (!expected.issuers.empty() && std::ranges::find(expected.issuers, claims.issuer) == expected.issuers.end()) {
    return refusal("has another issuer");
  }
  if (!expected.audiences.empty() && !mutant(Mutant::audience_unchecked) &&
      std::ranges::find_first_of(claims.audiences, expected.audiences) == claims.audiences.end()) {
    return refusal("is meant for another audience");
  }
  if (!claims.expires) return refusal("has no expiry");
  if (now >= *claims.expires && !mutant(Mutant::expiry_unchecked)) return refusal("has expired");
  if (std::max(claims.not_before.value_or(now), claims.issued.value_or(now)) > now + max_clock_skew) {
    return refusal("is not valid yet; compare the clocks of this node and the issuer");
  }
  return {};
}

}  // namespace hansa::jose
