#include "net/jose/sign.h"

#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <utility>

#include "base/crypto/base64.h"
#include "base/json.h"
#include "net/jose/key.h"

namespace hansa::jose {
namespace {

// Converts OpenSSL's DER form to the two numbers of fixed width that JWS prescribes.
std::optional<std::string> concatenate_ecdsa(const std::string& der, int width) {
  const auto* input = reinterpret_cast<const unsigned char*>(der.data());
  const std::unique_ptr<ECDSA_SIG, decltype(&ECDSA_SIG_free)> pair(
      d2i_ECDSA_SIG(nullptr, &input, static_cast<long>(der.size())), ECDSA_SIG_free);
  if (!pair) return std::nullopt;
  std::string raw(2 * static_cast<std::size_t>(width), '\0');
  auto* output = reinterpret_cast<unsigned char*>(raw.data());
  BN_bn2binpad(ECDSA_SIG_get0_r(pair.get()), output, width);
  BN_bn2binpad(ECDSA_SIG_get0_s(pair.get()), output + width, width);
  return raw;
}

std::optional<std::string> sign_with_key(const Scheme& scheme, std::string_view pem, std::string_view content) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> input(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())),
                                                        BIO_free);
  char no_password[] = "";  // Without it, OpenSSL would prompt on the terminal.
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      PEM_read_bio_PrivateKey(input.get(), nullptr, nullptr, no_password), EVP_PKEY_free);
  if (!key || EVP_PKEY_is_a(key.get(), scheme.key_type) != 1) return std::nullopt;
  const auto width = static_cast<int>(scheme.coordinate_bytes);
  if (width != 0 && (EVP_PKEY_get_bits(key.get()) + 7) / 8 != width) return std::nullopt;

  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_PKEY_CTX* options = nullptr;
  if (!context ||
      EVP_DigestSignInit_ex(context.get(), &options, scheme.digest, nullptr, nullptr, key.get(), nullptr) != 1) {
    return std::nullopt;
  }
  if (scheme.pss && (EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) != 1 ||
                     EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) != 1)) {
    return std::nullopt;
  }
  auto size = static_cast<std::size_t>(EVP_PKEY_get_size(key.get()));
  std::string signature(size, '\0');
  if (EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                     reinterpret_cast<const unsigned char*>(content.data()), content.size()) != 1) {
    return std::nullopt;
  }
  signature.resize(size);
  if (width != 0) return concatenate_ecdsa(signature, width);
  return signature;
}

}  // namespace

Result<std::string> sign_jws(std::string_view algorithm, std::string_view pem, std::string_view content) {
  const auto found = parse_algorithm(algorithm);
  if (!found) {
    std::string names;
    for (const Scheme& known : schemes) names.append(" ").append(known.name);
    return make_error(ErrorCode::invalid, "the algorithm must be one of" + names);
  }
  auto signature = sign_with_key(schemes.at(std::to_underlying(*found)), pem, content);
  ERR_clear_error();  // The queue belongs to this thread, and would confuse its next user.
  if (signature) return std::move(*signature);
  return make_error(ErrorCode::invalid, "there is no unencrypted PEM key for " + std::string(algorithm));
}

Result<std::string> sign_token(std::string_view algorithm, std::string_view pem, std::string_view key_id,
                               std::string_view claims) {
  Json header = {{"alg", algorithm}, {"typ", "JWT"}};
  if (!key_id.empty()) header["kid"] = key_id;
  const std::string content = crypto::base64url_encode(format_json(header)) + "." + crypto::base64url_encode(claims);
  HANSA_TRY(const std::string signature, sign_jws(algorithm, pem, content));
  return content + "." + crypto::base64url_encode(signature);
}

}  // namespace hansa::jose
