// The public keys that verify signed tokens, read from PEM text or from a JSON Web Key Set (RFC 7517).
//
// The key decides the algorithm (RFC 8725, section 3.1): an RSA key accepts only RS* and PS*, an elliptic-curve key
// only the algorithm of its curve, and a JWK that names an algorithm only that one. "none" and HMAC do not exist here.
//
// Thread safety: keys are immutable and may be shared.
#pragma once

#include <openssl/types.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"

namespace hansa::jose {

inline constexpr std::size_t max_key_set_bytes = 1 * MiB;
inline constexpr std::size_t max_keys = 256;  // In one set.
inline constexpr int min_rsa_bits = 2048;     // RFC 7518, section 3.3.
inline constexpr int max_rsa_bits = 8192;

enum class Algorithm : std::uint8_t { rs256, rs384, rs512, ps256, ps384, ps512, es256, es384, es512, eddsa };

// Converts a name of RFC 7518, 8037 or 9864, such as "RS256". Returns nullopt for every other text.
std::optional<Algorithm> parse_algorithm(std::string_view name);

struct PublicKey {
  std::string id;                      // The "kid". A key without one is tried for every token.
  std::optional<Algorithm> algorithm;  // The "alg" of a JWK.
  std::shared_ptr<EVP_PKEY> material;  // Never null.

  bool permits(Algorithm used) const;
  bool is_usable() const;  // Returns true if this key permits any algorithm.
  // Returns true if this key permits `used` and `signature`, in the encoding of JWS, is its signature of `message`.
  bool verifies(Algorithm used, std::string_view message, std::string_view signature) const;
  bool operator==(const PublicKey& other) const;
};

using KeySet = std::vector<PublicKey>;

// Parses a JWKS. Skips the keys that cannot verify signatures here, as RFC 7517, section 5, advises, so the result may
// be empty. Fails with ErrorCode::invalid or too_large.
Result<KeySet> parse_jwks(std::string_view json);

// Parses what an operator supplies: a JWKS, or PEM certificates and public keys (PKIX or PKCS #1). Only the key of a
// certificate is used, not its dates or its issuer. Of a chain, only the first certificate is used, so that the
// authority that certified a token server cannot sign tokens. Fails unless there is at least one usable key.
Result<KeySet> parse_keys(std::string_view text);

// Reads PEM text (RFC 7468).

struct PemBlock {
  std::string label;  // Such as "CERTIFICATE".
  std::string der;
};

// Returns the blocks up to the first malformed one. Text between them is ignored.
std::vector<PemBlock> pem_blocks(std::string_view text);
// Returns the key of a certificate or of a public key (PKIX or PKCS #1), or null. The caller clears OpenSSL's errors.
std::shared_ptr<EVP_PKEY> key_of(const PemBlock& block);

// The signature algorithms in OpenSSL's terms, for signing and for verification. Private to this module.

// RFC 7518, section 3.1, and RFC 8037, section 3.1.
struct Scheme {
  std::string_view name;
  const char* key_type;
  const char* digest;  // Null if the algorithm hashes the message itself.
  std::string_view curve = {};
  std::size_t coordinate_bytes = 0;
  bool pss = false;
};

// In the order of Algorithm.
inline constexpr std::array<Scheme, 10> schemes = {{
    {.name = "RS256", .key_type = "RSA", .digest = "SHA256"},
    {.name = "RS384", .key_type = "RSA", .digest = "SHA384"},
    {.name = "RS512", .key_type = "RSA", .digest = "SHA512"},
    {.name = "PS256", .key_type = "RSA", .digest = "SHA256", .pss = true},
    {.name = "PS384", .key_type = "RSA", .digest = "SHA384", .pss = true},
    {.name = "PS512", .key_type = "RSA", .digest = "SHA512", .pss = true},
    {.name = "ES256", .key_type = "EC", .digest = "SHA256", .curve = "prime256v1", .coordinate_bytes = 32},
    {.name = "ES384", .key_type = "EC", .digest = "SHA384", .curve = "secp384r1", .coordinate_bytes = 48},
    {.name = "ES512", .key_type = "EC", .digest = "SHA512", .curve = "secp521r1", .coordinate_bytes = 66},
    {.name = "EdDSA", .key_type = "ED25519", .digest = nullptr},
}};

}  // namespace hansa::jose
