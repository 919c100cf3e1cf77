// The signature algorithms in OpenSSL's terms, for signing and for verification. Private to this module.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>

namespace hansa::jose {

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
