#include "registry/auth/basic.h"

#include "base/bytes.h"
#include "base/crypto/base64.h"
#include "registry/auth/htpasswd.h"

#include "base/strings.h"

namespace hansa::auth {

Error unauthenticated_error(std::string_view message) {
  return make_error(ErrorCode::unauthenticated, Subject::request, std::string(message));
}

std::optional<std::string_view> after_scheme(std::string_view field, std::string_view scheme) {
  const bool same = field.size() > scheme.size() && field[scheme.size()] == ' ' &&
                    strings::equal_ignoring_case(field.substr(0, scheme.size()), scheme);
  if (!same) return std::nullopt;
  return strings::trim(field.substr(scheme.size()), " ");
}

Result<UserPassword> decode_basic(std::string_view field) {
  const auto sent = after_scheme(field, "basic");
  if (!sent) return unauthenticated_error("only the Basic authentication scheme is supported");
  std::string padded(*sent);
  while (padded.size() % 4 != 0) padded += '=';  // Some clients omit the padding.
  const auto plain = crypto::base64_decode(padded);
  if (!plain) return unauthenticated_error("the Authorization field is not valid base64");
  const std::size_t colon = plain->find(':');
  if (colon == std::string::npos)
    return unauthenticated_error("the Authorization field does not contain \"user:password\"");
  return UserPassword{plain->substr(0, colon), plain->substr(colon + 1)};
}

Result<UserPassword> parse_basic(std::string_view field) {
  if (field.size() > max_authorization) return unauthenticated_error("the Authorization field is too long");
  HANSA_TRY(UserPassword result, decode_basic(field));
  if (result.user.size() > max_user || result.password.size() > max_password) {
    return unauthenticated_error("the user name or password is too long");
  }
  // The name is written to JSON in peer requests and logs, which requires UTF-8.
  if (!is_utf8(result.user)) return unauthenticated_error("the user name is not UTF-8");
  return result;
}

std::string quoted(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    const auto code = static_cast<unsigned char>(c);
    out += code < 0x20 || code == 0x7F ? ' ' : c;
  }
  return out + '"';
}

}  // namespace hansa::auth
