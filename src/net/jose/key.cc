#include "net/jose/key.h"

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <utility>

namespace hansa::jose {
namespace {

const unsigned char* octets(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

std::string curve_of(const EVP_PKEY* key) {
  std::array<char, 64> name{};
  std::size_t size = 0;
  return EVP_PKEY_get_group_name(key, name.data(), name.size(), &size) == 1 ? std::string(name.data(), size) : "";
}

// JWS concatenates the two numbers of an ECDSA signature, and OpenSSL expects them in DER. Returns empty text if the
// size is wrong.
std::string der_signature(std::string_view raw, std::size_t coordinate_bytes) {
  if (raw.size() != 2 * coordinate_bytes) return {};
  const int size = static_cast<int>(coordinate_bytes);
  const std::unique_ptr<ECDSA_SIG, decltype(&ECDSA_SIG_free)> pair(ECDSA_SIG_new(), ECDSA_SIG_free);
  if (!pair || ECDSA_SIG_set0(pair.get(), BN_bin2bn(octets(raw), size, nullptr),
                              BN_bin2bn(octets(raw.substr(coordinate_bytes)), size, nullptr)) != 1) {
    return {};
  }
  std::string der(static_cast<std::size_t>(std::max(i2d_ECDSA_SIG(pair.get(), nullptr), 0)), '\0');
  auto* out = reinterpret_cast<unsigned char*>(der.data());
  if (!der.empty()) i2d_ECDSA_SIG(pair.get(), &out);
  return der;
}

bool check_signature(EVP_PKEY* key, const Scheme& scheme, std::string_view message, std::string_view signature) {
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_PKEY_CTX* options = nullptr;
  if (!context || signature.empty() ||
      EVP_DigestVerifyInit_ex(context.get(), &options, scheme.digest, nullptr, nullptr, key, nullptr) != 1) {
    return false;
  }
  // RFC 7518 prescribes the salt's length, but signers that use Go's default choose the largest one. Both are secure.
  if (scheme.pss && (EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) != 1 ||
                     EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_AUTO) != 1)) {
    return false;
  }
  return EVP_DigestVerify(context.get(), octets(signature), signature.size(), octets(message), message.size()) == 1;
}

}  // namespace

std::optional<Algorithm> parse_algorithm(std::string_view name) {
  if (name == "Ed25519") return Algorithm::eddsa;  // RFC 9864. No other curve of EdDSA exists here.
  const auto found = std::ranges::find(schemes, name, &Scheme::name);
  if (found == schemes.end()) return std::nullopt;
  return static_cast<Algorithm>(found - schemes.begin());
}

bool PublicKey::permits(Algorithm used) const {
  const Scheme& scheme = schemes.at(std::to_underlying(used));
  if (algorithm.value_or(used) != used || EVP_PKEY_is_a(material.get(), scheme.key_type) != 1) return false;
  if (!scheme.curve.empty()) return curve_of(material.get()) == scheme.curve;
  const int bits = EVP_PKEY_get_bits(material.get());
  return used == Algorithm::eddsa || (bits >= min_rsa_bits && bits <= max_rsa_bits);
}

bool PublicKey::is_usable() const {
  return std::ranges::any_of(schemes, [this](const Scheme& scheme) { return permits(*parse_algorithm(scheme.name)); });
}

bool PublicKey::verifies(Algorithm used, std::string_view message, std::string_view signature) const {
  if (!permits(used)) return false;
  const Scheme& scheme = schemes.at(std::to_underlying(used));
  const bool valid = check_signature(
      material.get(), scheme, message,
      scheme.curve.empty() ? std::string(signature) : der_signature(signature, scheme.coordinate_bytes));
  ERR_clear_error();  // An entry in this thread's queue would make the next TLS operation on it look failed.
  return valid;
}

bool PublicKey::operator==(const PublicKey& other) const {
  const bool equal =
      id == other.id && algorithm == other.algorithm && EVP_PKEY_eq(material.get(), other.material.get()) == 1;
  ERR_clear_error();
  return equal;
}

}  // namespace hansa::jose
