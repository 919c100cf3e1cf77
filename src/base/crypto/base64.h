// Base64 (RFC 4648).
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace hansa::crypto {

// Uses the standard alphabet, with padding.
std::string base64_encode(std::string_view bytes);
// Uses the URL-safe alphabet, without padding, as JSON Web Tokens do.
std::string base64url_encode(std::string_view bytes);
// Decodes the standard alphabet, with padding. Returns nullopt if `text` is invalid.
std::optional<std::string> base64_decode(std::string_view text);
// Reverses base64url_encode(). Returns nullopt for any text that it cannot have produced, so that each value has only
// one encoding.
std::optional<std::string> base64url_decode(std::string_view text);

}  // namespace hansa::crypto
