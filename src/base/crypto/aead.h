// Authenticated encryption with AES-256-GCM (NIST SP 800-38D), for secrets that are stored in the metadata. The
// functions are thread-safe. A key or a nonce of another size than those below aborts the process.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace hansa::crypto {

inline constexpr std::size_t aead_key_bytes = 32;
inline constexpr std::size_t aead_nonce_bytes = 12;

// Returns the nonce, the ciphertext and the tag as raw bytes. A nonce must never be used twice with one key.
std::string encrypt(std::string_view key, std::string_view nonce, std::string_view plain);
// Returns nullopt unless `sealed` is an unchanged result of encrypt() with this key.
std::optional<std::string> decrypt(std::string_view key, std::string_view sealed);

}  // namespace hansa::crypto
