// Checks that arbitrary tokens, key sets and discovery documents are parsed without a crash. The first line of the
// input is a token and the rest is a key set, so that verification is reached as well.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/crypto/base64.h"
#include "net/jose/issuer.h"
#include "net/jose/key.h"
#include "net/jose/token.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace jose = hansa::jose;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const std::string_view line = text.substr(0, text.find('\n'));
  const std::string_view rest = text.substr(line.size());
  static_cast<void>(jose::parse_discovery(text, {.issuer = "https://i"}).has_value());
  const auto keys = jose::parse_keys(rest);
  // Mutations rarely keep encoded JSON valid, so the line also serves as the plain text of the claims.
  for (const std::string& compact :
       {std::string(line), "eyJhbGciOiJFUzI1NiJ9." + hansa::crypto::base64url_encode(line) + ".AAAA"}) {
    const auto token = jose::parse_token(compact);
    if (!token) continue;
    const auto peeked = jose::peek_claims(compact);
    HANSA_ASSERT(peeked && peeked->json == token->claims.json, "both readers must see the same claims");
    static_cast<void>(jose::check_claims(token->claims, {.audiences = {"a"}}, jose::numeric_date(1e9)).has_value());
    if (keys) static_cast<void>(jose::verify_signature(*token, *keys).has_value());
  }
  return 0;
}
