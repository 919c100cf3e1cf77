// RSA signatures, and the text of V4 signed URLs (https://cloud.google.com/storage/docs/authentication/signatures).
#pragma once

#include <openssl/types.h>

#include <memory>
#include <string>
#include <string_view>

#include "base/io/clock.h"
#include "base/result.h"
#include "net/cloud/url.h"

namespace hansa::gcp {

// The private key of a service account. Thread-safe.
class SigningKey {
 public:
  // Fails with ErrorCode::invalid unless `pem` is an unencrypted RSA key.
  static Result<SigningKey> parse(std::string_view pem);
  // Returns the raw RSASSA-PKCS1-v1_5 signature with SHA-256. Takes about a millisecond.
  Result<std::string> sign(std::string_view message) const;

 private:
  std::shared_ptr<EVP_PKEY> key_;
};

struct UnsignedUrl {
  std::string string_to_sign;
  std::string prefix;  // The URL is this text followed by the signature in hexadecimal.
};

// Prepares a GET of `path`, which is "/BUCKET/OBJECT" after escaping. Limits `lifetime` to the maximum of seven days.
UnsignedUrl prepare_signed_url(const cloud::Endpoint& endpoint, const std::string& path, const std::string& account,
                               io::WallTime now, io::Duration lifetime);

}  // namespace hansa::gcp
