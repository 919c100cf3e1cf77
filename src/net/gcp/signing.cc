#include "net/gcp/signing.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#include <algorithm>
#include <chrono>

#include "base/crypto/digest.h"
#include "net/cloud/timestamp.h"

namespace hansa::gcp {

Result<SigningKey> SigningKey::parse(std::string_view pem) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> input(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())),
                                                        BIO_free);
  char no_password[] = "";  // Without it, OpenSSL would prompt on the terminal.
  SigningKey key;
  key.key_.reset(PEM_read_bio_PrivateKey(input.get(), nullptr, nullptr, no_password), EVP_PKEY_free);
  ERR_clear_error();
  if (!key.key_ || EVP_PKEY_get_base_id(key.key_.get()) != EVP_PKEY_RSA) {
    return make_error(ErrorCode::invalid, "private_key is not an RSA key in PEM format");
  }
  return key;
}

Result<std::string> SigningKey::sign(std::string_view message) const {
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  auto size = static_cast<std::size_t>(EVP_PKEY_get_size(key_.get()));
  std::string signature(size, '\0');
  if (!context || EVP_DigestSignInit(context.get(), nullptr, EVP_sha256(), nullptr, key_.get()) != 1 ||
      EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                     reinterpret_cast<const unsigned char*>(message.data()), message.size()) != 1) {
    ERR_clear_error();
    return make_error(ErrorCode::invalid, "failed to sign with private_key");
  }
  signature.resize(size);
  return signature;
}

UnsignedUrl prepare_signed_url(const cloud::Endpoint& endpoint, const std::string& path, const std::string& account,
                               io::WallTime now, io::Duration lifetime) {
  constexpr std::chrono::seconds max_lifetime = std::chrono::days(7);
  const std::string algorithm = "GOOG4-RSA-SHA256";
  const std::string time = cloud::format_basic_time(now);
  const std::string scope = time.substr(0, time.find('T')) + "/auto/storage/goog4_request";
  const auto seconds = std::min(std::chrono::ceil<std::chrono::seconds>(lifetime), max_lifetime);
  // The signature requires the parameters in this, their sorted, order.
  const std::string query = cloud::encode_query({{"X-Goog-Algorithm", algorithm},
                                                 {"X-Goog-Credential", account + "/" + scope},
                                                 {"X-Goog-Date", time},
                                                 {"X-Goog-Expires", std::to_string(seconds.count())},
                                                 {"X-Goog-SignedHeaders", "host"}});
  const std::string request =
      "GET\n" + endpoint.path + path + "\n" + query + "\nhost:" + endpoint.host() + "\n\nhost\nUNSIGNED-PAYLOAD";
  return {.string_to_sign = algorithm + "\n" + time + "\n" + scope + "\n" + crypto::sha256_hex(request),
          .prefix = endpoint.url() + path + "?" + query + "&X-Goog-Signature="};
}

}  // namespace hansa::gcp
