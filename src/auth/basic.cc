#include "auth/basic.h"

#include <algorithm>

#include "auth/htpasswd.h"
#include "base/bytes.h"

namespace hansa::auth {
namespace {

int base64_value(char c) {
  if (c >= 'A' && c <= 'Z') return c - 'A';
  if (c >= 'a' && c <= 'z') return c - 'a' + 26;
  if (c >= '0' && c <= '9') return c - '0' + 52;
  if (c == '+') return 62;
  return c == '/' ? 63 : -1;
}

}  // namespace

Error unauthenticated_error(std::string_view message) {
  return make_error(ErrorCode::unauthenticated, Subject::request, std::string(message));
}

std::optional<std::string> base64_decode(std::string_view text) {
  while (!text.empty() && text.back() == '=') text.remove_suffix(1);
  if (text.size() % 4 == 1) return std::nullopt;
  std::string out;
  unsigned held = 0;
  unsigned bits = 0;
  for (const char c : text) {
    const int value = base64_value(c);
    if (value < 0) return std::nullopt;
    held = (held << 6U | static_cast<unsigned>(value)) & 0xFFFFU;
    bits += 6;
    if (bits >= 8) {
      bits -= 8;
      out += static_cast<char>(held >> bits & 0xFFU);
    }
  }
  return out;
}

std::optional<std::string_view> after_scheme(std::string_view field, std::string_view scheme) {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c; };
  const bool same = field.size() > scheme.size() && field[scheme.size()] == ' ' &&
                    std::ranges::equal(field.substr(0, scheme.size()), scheme, {}, lower);
  if (!same) return std::nullopt;
  field.remove_prefix(scheme.size());
  while (field.starts_with(' ')) field.remove_prefix(1);
  while (field.ends_with(' ')) field.remove_suffix(1);
  return field;
}

Result<UserPassword> parse_basic(std::string_view field) {
  if (field.size() > max_authorization) return unauthenticated_error("the Authorization field is too long");
  const auto sent = after_scheme(field, "basic");
  if (!sent) return unauthenticated_error("only the Basic authentication scheme is supported");
  const auto plain = base64_decode(*sent);
  if (!plain) return unauthenticated_error("the Authorization field is not valid base64");
  const std::size_t colon = plain->find(':');
  if (colon == std::string::npos)
    return unauthenticated_error("the Authorization field does not contain \"user:password\"");
  UserPassword result{plain->substr(0, colon), plain->substr(colon + 1)};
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
