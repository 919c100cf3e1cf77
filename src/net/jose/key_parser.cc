// The functions of key.h that read keys.
#include <openssl/core_names.h>

#include <fmt/core.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <algorithm>
#include <utility>

#include "base/crypto/base64.h"
#include "base/json.h"
#include "net/jose/json.h"
#include "net/jose/key.h"

namespace hansa::jose {
namespace {

// A larger exponent would only make verification slow.
constexpr int max_exponent_bits = 32;

using KeyMaterial = std::shared_ptr<EVP_PKEY>;
using ParameterBuilder = std::unique_ptr<OSSL_PARAM_BLD, decltype(&OSSL_PARAM_BLD_free)>;
using BigNumber = std::unique_ptr<BIGNUM, decltype(&BN_free)>;

KeyMaterial own_key(EVP_PKEY* key) {
  return key == nullptr ? nullptr : KeyMaterial(key, EVP_PKEY_free);
}

// Returns a binary member of a JWK, or empty text. Some issuers add the padding that RFC 7515 omits.
std::string binary_member(const Json& jwk, const std::string& name) {
  std::string text = json_text(jwk, name);
  while (text.ends_with('=')) text.pop_back();
  return crypto::base64url_decode(text).value_or("");
}

BigNumber number_member(const Json& jwk, const std::string& name) {
  const std::string bytes = binary_member(jwk, name);
  return {BN_bin2bn(reinterpret_cast<const unsigned char*>(bytes.data()), static_cast<int>(bytes.size()), nullptr),
          BN_free};
}

KeyMaterial import_key(const char* type, const ParameterBuilder& builder) {
  const std::unique_ptr<OSSL_PARAM, decltype(&OSSL_PARAM_free)> parameters(OSSL_PARAM_BLD_to_param(builder.get()),
                                                                           OSSL_PARAM_free);
  const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> context(
      EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr), EVP_PKEY_CTX_free);
  EVP_PKEY* key = nullptr;
  if (!parameters || !context || EVP_PKEY_fromdata_init(context.get()) != 1 ||
      EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.get()) != 1) {
    return nullptr;
  }
  return own_key(key);
}

// RFC 7518, section 6.3.1.
KeyMaterial rsa_key(const Json& jwk) {
  const BigNumber modulus = number_member(jwk, "n");
  const BigNumber exponent = number_member(jwk, "e");
  const ParameterBuilder builder(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
  if (!modulus || !exponent || !builder) return nullptr;
  const int exponent_bits = BN_num_bits(exponent.get());
  if (exponent_bits < 2 || exponent_bits > max_exponent_bits) return nullptr;  // With 1, anyone could sign.
  OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, modulus.get());
  OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, exponent.get());
  return import_key("RSA", builder);
}

// RFC 7518, section 6.2.1. OpenSSL refuses a point that is not on the curve.
KeyMaterial elliptic_key(const Json& jwk) {
  const std::string curve = json_text(jwk, "crv");
  const std::string point = '\x04' + binary_member(jwk, "x") + binary_member(jwk, "y");  // The uncompressed form.
  const ParameterBuilder builder(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
  if (!builder || (curve != "P-256" && curve != "P-384" && curve != "P-521")) return nullptr;
  OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, curve.c_str(), 0);
  OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size());
  return import_key("EC", builder);
}

// RFC 8037, section 2.
KeyMaterial edwards_key(const Json& jwk) {
  if (json_text(jwk, "crv") != "Ed25519") return nullptr;
  const std::string point = binary_member(jwk, "x");
  return own_key(EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr,
                                             reinterpret_cast<const unsigned char*>(point.data()), point.size()));
}

bool is_for_verification(const Json& jwk) {
  const std::string use = json_text(jwk, "use");
  const Json& operations = json_member(jwk, "key_ops");
  const bool verifies =
      !operations.is_array() || std::find(operations.begin(), operations.end(), "verify") != operations.end();
  // Anyone who can read a set that includes the private part can sign with it.
  return (use.empty() || use == "sig") && verifies && !jwk.contains("d");
}

std::optional<PublicKey> parse_jwk(const Json& jwk) {
  const std::string type = json_text(jwk, "kty");
  const std::string algorithm = json_text(jwk, "alg");
  PublicKey key{.id = json_text(jwk, "kid"), .algorithm = parse_algorithm(algorithm), .material = nullptr};
  if (!is_for_verification(jwk) || (!algorithm.empty() && !key.algorithm)) return std::nullopt;
  if (type == "RSA") key.material = rsa_key(jwk);
  if (type == "EC") key.material = elliptic_key(jwk);
  if (type == "OKP") key.material = edwards_key(jwk);
  if (key.material == nullptr || !key.is_usable()) return std::nullopt;
  return key;
}

KeySet parse_pem(std::string_view text) {
  KeySet keys;
  bool seen_certificate = false;
  for (const PemBlock& block : pem_blocks(text)) {
    const bool certificate = block.label == "CERTIFICATE";
    if (certificate ? std::exchange(seen_certificate, true) : !block.label.ends_with("PUBLIC KEY")) continue;
    PublicKey key{.id = {}, .algorithm = {}, .material = key_of(block)};
    if (key.material != nullptr && key.is_usable()) keys.push_back(std::move(key));
  }
  ERR_clear_error();
  return keys;
}

Error too_many_keys() {
  return make_error(ErrorCode::too_large,
                    fmt::format("the key set has more than {} keys or {} bytes", max_keys, max_key_set_bytes));
}

}  // namespace

std::vector<PemBlock> pem_blocks(std::string_view text) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> input(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())),
                                                        BIO_free);
  std::vector<PemBlock> blocks;
  char* label = nullptr;
  char* header = nullptr;
  unsigned char* data = nullptr;
  long size = 0;
  while (input && PEM_read_bio(input.get(), &label, &header, &data, &size) == 1) {
    blocks.push_back({label, std::string(reinterpret_cast<const char*>(data), static_cast<std::size_t>(size))});
    OPENSSL_free(label);
    OPENSSL_free(header);
    OPENSSL_free(data);
  }
  ERR_clear_error();
  return blocks;
}

std::shared_ptr<EVP_PKEY> key_of(const PemBlock& block) {
  const auto* der = reinterpret_cast<const unsigned char*>(block.der.data());
  const auto size = static_cast<long>(block.der.size());
  if (block.label == "CERTIFICATE") {
    const std::unique_ptr<X509, decltype(&X509_free)> certificate(d2i_X509(nullptr, &der, size), X509_free);
    return certificate ? own_key(X509_get_pubkey(certificate.get())) : nullptr;
  }
  // Programs confuse the labels of the two encodings, and zot ignores them.
  const unsigned char* again = der;
  if (KeyMaterial key = own_key(d2i_PUBKEY(nullptr, &der, size))) return key;
  return own_key(d2i_PublicKey(EVP_PKEY_RSA, nullptr, &again, size));
}

Result<KeySet> parse_jwks(std::string_view json) {
  if (json.size() > max_key_set_bytes) return too_many_keys();
  const std::optional<Json> set = parse_object(json);
  if (!set || !json_member(*set, "keys").is_array()) {
    return make_error(ErrorCode::invalid, "the key set is not a JSON object with a list named \"keys\"");
  }
  const Json& listed = json_member(*set, "keys");
  if (listed.size() > max_keys) return too_many_keys();
  KeySet keys;
  for (const Json& jwk : listed) {
    if (std::optional<PublicKey> key = parse_jwk(jwk)) keys.push_back(std::move(*key));
  }
  ERR_clear_error();
  return keys;
}

Result<KeySet> parse_keys(std::string_view text) {
  if (text.size() > max_key_set_bytes) return too_many_keys();
  const std::size_t start = text.find_first_not_of(" \t\r\n");
  if (start == std::string_view::npos) return make_error(ErrorCode::invalid, "the text of the key is empty");
  HANSA_TRY(KeySet keys, text[start] == '{' ? parse_jwks(text) : Result<KeySet>(parse_pem(text)));
  if (keys.size() > max_keys) return too_many_keys();
  if (keys.empty()) {
    return make_error(
        ErrorCode::invalid,
        "found no usable public key; supply a PEM certificate, a PEM public key or a JWKS without private "
        "parts, for RSA with 2048 to 8192 bits, P-256, P-384, P-521 or Ed25519");
  }
  return keys;
}

}  // namespace hansa::jose
