#include "base/crypto/digest.h"

#include <openssl/md5.h>

#include "base/bytes.h"
#include "base/crypto/sha256.h"

namespace hansa::crypto {

std::string sha256(std::string_view bytes) {
  Sha256 hash;
  hash.add(as_bytes(bytes));
  return hash.finish();
}

std::string md5(std::string_view bytes) {
  std::string hash(MD5_DIGEST_LENGTH, '\0');
  // Unlike the EVP interface, this function also works on hosts that load only OpenSSL's FIPS provider.
#pragma clang diagnostic push
#pragma clang diagnostic ignored "-Wdeprecated-declarations"
  MD5(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(),
      reinterpret_cast<unsigned char*>(hash.data()));
#pragma clang diagnostic pop
  return hash;
}

}  // namespace hansa::crypto
