#include "registry/auth/cookie.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>

#include "base/strings.h"

namespace hansa::auth {
namespace {

std::string_view without_blanks(std::string_view text) {
  return strings::trim(text, " \t");
}

std::string as_cookie_octets(std::string_view text) {
  constexpr std::string_view digits = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const auto code = static_cast<unsigned char>(c);
    if (code > 0x20 && code < 0x7F && !std::string_view("\",;\\%").contains(c)) {
      out += c;
    } else {
      out += {'%', digits[code >> 4U], digits[code & 0xFU]};
    }
  }
  return out;
}

}  // namespace

std::optional<std::string_view> find_cookie(std::string_view field, std::string_view name) {
  std::optional<std::string_view> found;
  while (!field.empty()) {
    const std::string_view pair = field.substr(0, field.find(';'));
    field.remove_prefix(std::min(field.size(), pair.size() + 1));
    const std::size_t equals = pair.find('=');
    if (equals == std::string_view::npos || without_blanks(pair.substr(0, equals)) != name) continue;
    std::string_view value = without_blanks(pair.substr(equals + 1));
    if (value.size() >= 2 && value.starts_with('"') && value.ends_with('"')) value = value.substr(1, value.size() - 2);
    if (found && *found != value) return std::nullopt;
    found = value;
  }
  return found;
}

std::string format_set_cookie(const Cookie& cookie) {
  std::string field = fmt::format("{}={}; Path={}; Max-Age={}", cookie.name, as_cookie_octets(cookie.value),
                                  cookie.path, cookie.max_age.count());
  if (cookie.http_only) field += "; HttpOnly";
  if (cookie.secure) field += "; Secure";
  return field + "; SameSite=Lax";
}

}  // namespace hansa::auth
