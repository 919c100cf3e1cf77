// Reads PEM text (RFC 7468).
#pragma once

#include <openssl/types.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace hansa::jose {

struct PemBlock {
  std::string label;  // Such as "CERTIFICATE".
  std::string der;
};

// Returns the blocks up to the first malformed one. Text between them is ignored.
std::vector<PemBlock> pem_blocks(std::string_view text);
// Returns the key of a certificate or of a public key (PKIX or PKCS #1), or null. The caller clears OpenSSL's errors.
std::shared_ptr<EVP_PKEY> key_of(const PemBlock& block);

}  // namespace hansa::jose
