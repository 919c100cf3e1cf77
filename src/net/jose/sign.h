// Signatures of JSON Web Tokens (RFC 7518, section 3, and RFC 8037).
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace hansa::jose {

// Returns the raw signature of `content`. `algorithm` is a name that parse_algorithm() accepts. Takes a few
// milliseconds. Fails with ErrorCode::invalid unless `pem` is an unencrypted private key for that algorithm.
Result<std::string> sign_jws(std::string_view algorithm, std::string_view pem, std::string_view content);

// Returns a token in the compact serialization. `claims` is a JSON object, and `key_id` may be empty. Fails like
// sign_jws().
Result<std::string> sign_token(std::string_view algorithm, std::string_view pem, std::string_view key_id,
                               std::string_view claims);

}  // namespace hansa::jose
