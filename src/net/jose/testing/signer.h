// Creates keys and signed tokens for tests.
#pragma once

#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <cstddef>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "base/crypto/base64.h"

namespace hansa::jose::testing {

// A P-256 key for ES256, or an RSA key for RS256 and PS256.
class Signer {
 public:
  explicit Signer(std::string id = "", std::size_t rsa_bits = 0)
      : id_(std::move(id)), key_(rsa_bits == 0 ? EVP_EC_gen("P-256") : EVP_RSA_gen(rsa_bits), EVP_PKEY_free) {}

  // The members of `header` replace the default ones.
  std::string sign(const nlohmann::json& claims, const nlohmann::json& header = nlohmann::json::object()) const {
    nlohmann::json fields = {{"alg", is_rsa() ? "RS256" : "ES256"}};
    if (!id_.empty()) fields["kid"] = id_;
    fields.merge_patch(header);
    const std::string text = crypto::base64url_encode(fields.dump()) + "." + crypto::base64url_encode(claims.dump());
    return text + "." + crypto::base64url_encode(signature(text, fields["alg"] == "PS256"));
  }

  nlohmann::json jwk() const {
    if (is_rsa()) return {{"kty", "RSA"}, {"kid", id_}, {"n", number("n")}, {"e", number("e")}};
    return {{"kty", "EC"}, {"kid", id_}, {"crv", "P-256"}, {"x", number("qx", 32)}, {"y", number("qy", 32)}};
  }

  std::string pem() const {
    const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), BIO_free);
    PEM_write_bio_PUBKEY(out.get(), key_.get());
    std::string text(BIO_ctrl_pending(out.get()), '\0');
    BIO_read(out.get(), text.data(), static_cast<int>(text.size()));
    return text;
  }

 private:
  bool is_rsa() const { return EVP_PKEY_is_a(key_.get(), "RSA") == 1; }

  static std::string bytes_of(const BIGNUM* value, int size) {
    std::string bytes(static_cast<std::size_t>(size), '\0');
    BN_bn2binpad(value, reinterpret_cast<unsigned char*>(bytes.data()), size);
    return bytes;
  }

  std::string number(const char* name, int size = 0) const {
    BIGNUM* value = nullptr;
    EVP_PKEY_get_bn_param(key_.get(), name, &value);
    const std::string bytes = bytes_of(value, size == 0 ? BN_num_bytes(value) : size);
    BN_free(value);
    return crypto::base64url_encode(bytes);
  }

  std::string signature(const std::string& text, bool pss) const {
    const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
    EVP_PKEY_CTX* options = nullptr;
    EVP_DigestSignInit(context.get(), &options, EVP_sha256(), nullptr, key_.get());
    if (pss) EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING);
    auto size = static_cast<std::size_t>(EVP_PKEY_get_size(key_.get()));
    std::string bytes(size, '\0');
    EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(bytes.data()), &size,
                   reinterpret_cast<const unsigned char*>(text.data()), text.size());
    if (is_rsa()) return bytes;
    const auto* der = reinterpret_cast<const unsigned char*>(bytes.data());
    const std::unique_ptr<ECDSA_SIG, decltype(&ECDSA_SIG_free)> pair(
        d2i_ECDSA_SIG(nullptr, &der, static_cast<long>(size)), ECDSA_SIG_free);
    return bytes_of(ECDSA_SIG_get0_r(pair.get()), 32) + bytes_of(ECDSA_SIG_get0_s(pair.get()), 32);
  }

  std::string id_;
  std::shared_ptr<EVP_PKEY> key_;
};

inline std::string jwks(const std::vector<nlohmann::json>& keys) {
  return nlohmann::json{{"keys", keys}}.dump();
}

}  // namespace hansa::jose::testing
