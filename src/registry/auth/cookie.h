// Reads the Cookie field and writes the Set-Cookie field (RFC 6265). Pure functions.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace hansa::auth {

// Returns the value of the cookie `name` in a Cookie field, without surrounding quotes. Returns nullopt if it is
// missing, or if it occurs with different values, because a neighbouring host may have set one of them.
std::optional<std::string_view> find_cookie(std::string_view field, std::string_view name);

struct Cookie {
  std::string name;
  std::string value;  // Bytes that a cookie cannot hold (section 4.1.1), and '%', are percent-encoded.
  std::string path = "/";
  std::chrono::seconds max_age{};  // Zero deletes the cookie.
  bool secure = false;
  bool http_only = true;
};

// Returns the value of a Set-Cookie field. It has SameSite=Lax, because the redirect from an identity provider is a
// cross-site navigation.
std::string format_set_cookie(const Cookie& cookie);

}  // namespace hansa::auth
