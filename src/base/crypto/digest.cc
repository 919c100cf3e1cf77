#include "base/crypto/digest.h"

#include <openssl/evp.h>
#include <openssl/md5.h>

#include "base/assert.h"

namespace hansa::crypto {

std::string sha256(std::string_view bytes) {
  Sha256 hash;
  hash.add(as_bytes(bytes));
  return hash.finish();
}

std::string sha256_hex(std::string_view bytes) {
  return hex_encode(as_bytes(sha256(bytes)));
}

std::string md5(std::string_view bytes) {
  std::string hash(MD5_DIGEST_LENGTH, '\0');
  // Unlike the EVP interface, this function also works on hosts that load only OpenSSL's FIPS provider.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  MD5(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(),
      reinterpret_cast<unsigned char*>(hash.data()));
#pragma GCC diagnostic pop
  return hash;
}

struct Sha256::State {
  EVP_MD_CTX* context = EVP_MD_CTX_new();
  ~State() { EVP_MD_CTX_free(context); }
};

Sha256::Sha256() : state_(std::make_unique<State>()) {
  // With EVP_sha256(), OpenSSL 3 looks the algorithm up for every hash, under a lock.
  static const EVP_MD* const algorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  HANSA_ASSERT(EVP_DigestInit_ex(state_->context, algorithm, nullptr) == 1, "OpenSSL provides SHA-256");
}
Sha256::~Sha256() = default;

void Sha256::add(ConstBytes bytes) {
  HANSA_ASSERT(EVP_DigestUpdate(state_->context, bytes.data(), bytes.size()) == 1, "hashing of memory cannot fail");
}

std::string Sha256::finish() {
  std::string out(sha256_bytes, '\0');
  unsigned length = 0;
  const int made = EVP_DigestFinal_ex(state_->context, reinterpret_cast<unsigned char*>(out.data()), &length);
  HANSA_ASSERT(made == 1 && length == sha256_bytes, "hashing of memory cannot fail");
  return out;
}

}  // namespace hansa::crypto
