#include "jose/sign.h"

#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <memory>
#include <optional>
#include <utility>

#include "cloud/json_fields.h"
#include "crypto/base64.h"

namespace hansa::jose {
namespace {

struct JwsAlgorithm {
  std::string_view name;
  int key_type;
  const char* hash;  // Null if the algorithm hashes by itself.
  int curve_bits = 0;
};

constexpr std::array<JwsAlgorithm, 10> jws_algorithms = {{
    {"RS256", EVP_PKEY_RSA, "SHA256"},
    {"RS384", EVP_PKEY_RSA, "SHA384"},
    {"RS512", EVP_PKEY_RSA, "SHA512"},
    {"PS256", EVP_PKEY_RSA, "SHA256"},
    {"PS384", EVP_PKEY_RSA, "SHA384"},
    {"PS512", EVP_PKEY_RSA, "SHA512"},
    {"ES256", EVP_PKEY_EC, "SHA256", 256},
    {"ES384", EVP_PKEY_EC, "SHA384", 384},
    {"ES512", EVP_PKEY_EC, "SHA512", 521},
    {"EdDSA", EVP_PKEY_ED25519, nullptr},
}};

// Converts OpenSSL's DER form to the two numbers of fixed width that JWS prescribes.
std::optional<std::string> concatenate_ecdsa(const std::string& der, int curve_bits) {
  const auto* input = reinterpret_cast<const unsigned char*>(der.data());
  const std::unique_ptr<ECDSA_SIG, decltype(&ECDSA_SIG_free)> pair(
      d2i_ECDSA_SIG(nullptr, &input, static_cast<long>(der.size())), ECDSA_SIG_free);
  if (!pair) return std::nullopt;
  const int width = (curve_bits + 7) / 8;
  std::string raw(2 * static_cast<std::size_t>(width), '\0');
  auto* output = reinterpret_cast<unsigned char*>(raw.data());
  BN_bn2binpad(ECDSA_SIG_get0_r(pair.get()), output, width);
  BN_bn2binpad(ECDSA_SIG_get0_s(pair.get()), output + width, width);
  return raw;
}

std::optional<std::string> sign_with_key(const JwsAlgorithm& algorithm, std::string_view pem,
                                         std::string_view content) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> input(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())),
                                                        BIO_free);
  char no_password[] = "";  // Without it, OpenSSL would prompt on the terminal.
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      PEM_read_bio_PrivateKey(input.get(), nullptr, nullptr, no_password), EVP_PKEY_free);
  if (!key || EVP_PKEY_get_base_id(key.get()) != algorithm.key_type) return std::nullopt;
  if (algorithm.curve_bits != 0 && EVP_PKEY_get_bits(key.get()) != algorithm.curve_bits) return std::nullopt;

  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_PKEY_CTX* options = nullptr;
  if (!context ||
      EVP_DigestSignInit_ex(context.get(), &options, algorithm.hash, nullptr, nullptr, key.get(), nullptr) != 1) {
    return std::nullopt;
  }
  if (algorithm.name.starts_with("PS") && (EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) != 1 ||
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
  if (algorithm.curve_bits != 0) return concatenate_ecdsa(signature, algorithm.curve_bits);
  return signature;
}

}  // namespace

Result<std::string> sign_jws(std::string_view algorithm, std::string_view pem, std::string_view content) {
  const auto found = std::ranges::find(jws_algorithms, algorithm, &JwsAlgorithm::name);
  if (found == jws_algorithms.end()) {
    std::string names;
    for (const JwsAlgorithm& known : jws_algorithms) names.append(" ").append(known.name);
    return make_error(ErrorCode::invalid, "the algorithm must be one of" + names);
  }
  auto signature = sign_with_key(*found, pem, content);
  ERR_clear_error();  // The queue belongs to this thread, and would confuse its next user.
  if (signature) return std::move(*signature);
  return make_error(ErrorCode::invalid, "there is no unencrypted PEM key for " + std::string(algorithm));
}

Result<std::string> sign_token(std::string_view algorithm, std::string_view pem, std::string_view key_id,
                               std::string_view claims) {
  nlohmann::json header = {{"alg", algorithm}, {"typ", "JWT"}};
  if (!key_id.empty()) header["kid"] = key_id;
  const std::string content =
      crypto::base64url_encode(cloud::format_json(header)) + "." + crypto::base64url_encode(claims);
  HANSA_TRY(const std::string signature, sign_jws(algorithm, pem, content));
  return content + "." + crypto::base64url_encode(signature);
}

}  // namespace hansa::jose
