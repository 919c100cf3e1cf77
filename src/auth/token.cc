#include "auth/token.h"

#include <openssl/evp.h>

#include <charconv>
#include <memory>
#include <optional>

#include "auth/basic.h"
#include "base/assert.h"

namespace hansa::auth {
namespace {

// A sealed token is the nonce, the GCM tag, and the ciphertext of "<expiry in Unix seconds> <login>".
constexpr std::size_t nonce_size = 12;
constexpr std::size_t tag_size = 16;
constexpr std::size_t head_size = nonce_size + tag_size;

struct FreeCipher {
  void operator()(EVP_CIPHER_CTX* context) const { EVP_CIPHER_CTX_free(context); }
};

unsigned char* bytes_of(std::string& text) {
  return reinterpret_cast<unsigned char*>(text.data());
}

// Encrypts or decrypts `box` in place. Decryption returns false if the key is wrong or the data was modified.
bool apply_cipher(std::string_view key, std::string& box, bool seal) {
  HANSA_ASSERT(key.size() == token_key_size && box.size() > head_size,
               "the key size must be right and the text must not be empty");
  const std::unique_ptr<EVP_CIPHER_CTX, FreeCipher> context(EVP_CIPHER_CTX_new());
  unsigned char* const tag = bytes_of(box) + nonce_size;
  unsigned char* const text = bytes_of(box) + head_size;
  int done = 0;
  int rest = 0;
  return context != nullptr &&
         EVP_CipherInit_ex(context.get(), EVP_aes_256_gcm(), nullptr,
                           reinterpret_cast<const unsigned char*>(key.data()), bytes_of(box), seal ? 1 : 0) == 1 &&
         (seal || EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_AEAD_SET_TAG, tag_size, tag) == 1) &&
         EVP_CipherUpdate(context.get(), text, &done, text, static_cast<int>(box.size() - head_size)) == 1 &&
         EVP_CipherFinal_ex(context.get(), text + done, &rest) == 1 &&
         (!seal || EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_AEAD_GET_TAG, tag_size, tag) == 1);
}

std::int64_t seconds_of(io::WallTime time) {
  return std::chrono::duration_cast<std::chrono::seconds>(time.time_since_epoch()).count();
}

Error invalid_token(std::string_view problem) {
  return make_error(ErrorCode::unauthenticated, Subject::request,
                    "this token " + std::string(problem) + "; fetch another");
}

}  // namespace

std::string seal_login(std::string_view key, std::string_view login, io::WallTime now, io::Random& random) {
  std::string box(head_size, '\0');
  random.fill(Bytes(reinterpret_cast<std::byte*>(box.data()), nonce_size));
  box += std::to_string(seconds_of(now + token_lifetime + token_leeway)) + " " + std::string(login);
  const bool sealed = apply_cipher(key, box, true);
  HANSA_ASSERT(sealed, "AES-GCM of bytes in memory cannot fail");
  std::string text((box.size() + 2) / 3 * 4 + 1, '\0');  // EVP_EncodeBlock appends a NUL.
  text.resize(static_cast<std::size_t>(EVP_EncodeBlock(bytes_of(text), bytes_of(box), static_cast<int>(box.size()))));
  return text;
}

Result<std::string> open_login(std::string_view key, std::string_view token, io::WallTime now) {
  if (token.size() > max_authorization) return invalid_token("is too long");
  std::optional<std::string> box = base64_decode(token);
  if (!box || box->size() <= head_size || !apply_cipher(key, *box, false))
    return invalid_token("was not issued by this registry");
  const std::string text = box->substr(head_size);
  std::int64_t until = 0;
  std::from_chars(text.data(), text.data() + text.size(), until);
  if (seconds_of(now) > until) return invalid_token("has expired");
  return text.substr(text.find(' ') + 1);
}

}  // namespace hansa::auth
