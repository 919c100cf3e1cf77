// Hashes of bytes in memory. The results are raw bytes.
#pragma once

#include <string>
#include <string_view>

namespace hansa::crypto {

std::string sha256(std::string_view bytes);
// MD5 detects transmission errors in the protocols that prescribe it. It gives no security.
std::string md5(std::string_view bytes);

}  // namespace hansa::crypto
