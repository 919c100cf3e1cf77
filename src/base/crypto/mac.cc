#include "base/crypto/mac.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <array>
#include <memory>

#include "base/assert.h"
#include "base/bytes.h"

namespace hansa::crypto {
namespace {

const unsigned char* bytes_of(std::string_view text) {
  // Never return null, which OpenSSL interprets as "reuse the previous key".
  return reinterpret_cast<const unsigned char*>(text.empty() ? "" : text.data());
}

// Returns a prototype context for callers to duplicate. It is created once, because OpenSSL 3 looks up algorithms by
// name, which costs more than computing the MAC.
const EVP_MAC_CTX* hmac_prototype() {
  static const EVP_MAC_CTX* const pattern = [] {
    EVP_MAC* hmac = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
    EVP_MAC_CTX* context = hmac == nullptr ? nullptr : EVP_MAC_CTX_new(hmac);
    EVP_MAC_free(hmac);
    std::string digest = "SHA2-256";
    const std::array options = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest.data(), 0),
                                OSSL_PARAM_construct_end()};
    HANSA_ASSERT(context != nullptr && EVP_MAC_init(context, bytes_of(""), 0, options.data()) == 1,
                 "OpenSSL provides HMAC-SHA256");
    return context;
  }();
  return pattern;
}

}  // namespace

std::string hmac_sha256(std::string_view key, std::string_view message) {
  const std::unique_ptr<EVP_MAC_CTX, decltype(&EVP_MAC_CTX_free)> context(EVP_MAC_CTX_dup(hmac_prototype()),
                                                                          EVP_MAC_CTX_free);
  std::array<unsigned char, EVP_MAX_MD_SIZE> hash{};
  std::size_t length = 0;
  const bool made = context != nullptr && EVP_MAC_init(context.get(), bytes_of(key), key.size(), nullptr) == 1 &&
                    EVP_MAC_update(context.get(), bytes_of(message), message.size()) == 1 &&
                    EVP_MAC_final(context.get(), hash.data(), &length, hash.size()) == 1;
  HANSA_ASSERT(made, "HMAC-SHA256 of bytes in memory cannot fail");
  return {reinterpret_cast<const char*>(hash.data()), length};
}

std::string hmac_sha256_hex(std::string_view key, std::string_view message) {
  return hex_encode(as_bytes(hmac_sha256(key, message)));
}

bool equal_in_constant_time(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace hansa::crypto
