// HMAC-SHA256 (RFC 2104), used to sign tokens that clients must not be able to forge.
#pragma once

#include <string>
#include <string_view>

namespace hansa::crypto {

// Returns the raw 32-byte MAC.
std::string hmac_sha256(std::string_view key, std::string_view message);
// Returns the full 32-byte MAC as lower-case hexadecimal.
std::string hmac_sha256_hex(std::string_view key, std::string_view message);

// Compares two strings in a time that depends only on their lengths.
bool equal_in_constant_time(std::string_view a, std::string_view b);

}  // namespace hansa::crypto
