// Parses the Authorization field of the HTTP Basic scheme (RFC 7617).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace hansa::auth {

inline constexpr std::size_t max_authorization = 8 * 1024;  // Maximum field length in bytes.

struct UserPassword {
  std::string user;
  std::string password;
  std::string client = {};  // See Credentials::client. The parsers leave it empty.
};

// Returns an ErrorCode::unauthenticated error about the request.
Error unauthenticated_error(std::string_view message);

// Returns the text after `scheme` in an Authorization field, or nullopt if the field uses another scheme. `scheme` must
// be lower case.
std::optional<std::string_view> after_scheme(std::string_view field, std::string_view scheme);

// Parses a field such as "Basic dXNlcjpwYXNz". The scheme is case-insensitive. Fails with unauthenticated on another
// scheme, invalid base64, a missing ':', a user name that is not UTF-8, or an exceeded limit. Error messages never
// include the credentials.
Result<UserPassword> parse_basic(std::string_view field);
// Like parse_basic(), but without the limits and the check of the name. For a password that may be a long token.
Result<UserPassword> decode_basic(std::string_view field);

// Formats `text` as a quoted-string for WWW-Authenticate.
std::string quoted(std::string_view text);

}  // namespace hansa::auth
