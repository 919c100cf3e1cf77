#include "base/crypto/aead.h"

#include <openssl/evp.h>

#include <memory>

#include "base/assert.h"

namespace hansa::crypto {
namespace {

constexpr std::size_t gcm_tag_bytes = 16;

// Transforms `text` in place. Encryption writes `tag`, and decryption checks it.
bool run_gcm(bool encrypts, std::string_view key, std::string_view nonce, std::string& text, std::string& tag) {
  HANSA_ASSERT(key.size() == aead_key_bytes && nonce.size() == aead_nonce_bytes,
               "the key and the nonce have their size");
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owner(EVP_CIPHER_CTX_new(),
                                                                              EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* const context = owner.get();
  auto* const bytes = reinterpret_cast<unsigned char*>(text.data());
  int written = 0;
  return context != nullptr &&
         EVP_CipherInit_ex(context, EVP_aes_256_gcm(), nullptr, reinterpret_cast<const unsigned char*>(key.data()),
                           reinterpret_cast<const unsigned char*>(nonce.data()), encrypts ? 1 : 0) == 1 &&
         EVP_CipherUpdate(context, bytes, &written, bytes, static_cast<int>(text.size())) == 1 &&
         (encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, int{gcm_tag_bytes}, tag.data()) == 1) &&
         EVP_CipherFinal_ex(context, bytes + written, &written) == 1 &&
         (!encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, int{gcm_tag_bytes}, tag.data()) == 1);
}

}  // namespace

std::string encrypt(std::string_view key, std::string_view nonce, std::string_view plain) {
  std::string text(plain);
  std::string tag(gcm_tag_bytes, '\0');
  const bool done = run_gcm(true, key, nonce, text, tag);
  HANSA_ASSERT(done, "encrypting bytes in memory cannot fail");
  return std::string(nonce) + text + tag;
}

std::optional<std::string> decrypt(std::string_view key, std::string_view sealed) {
  if (sealed.size() < aead_nonce_bytes + gcm_tag_bytes) return std::nullopt;
  std::string text(sealed.substr(aead_nonce_bytes, sealed.size() - aead_nonce_bytes - gcm_tag_bytes));
  std::string tag(sealed.substr(sealed.size() - gcm_tag_bytes));
  if (!run_gcm(false, key, sealed.substr(0, aead_nonce_bytes), text, tag)) return std::nullopt;
  return text;
}

}  // namespace hansa::crypto
