#include "net/cloud/url.h"

#include <algorithm>
#include <cstdint>

#include "net/http/protocol/text.h"

namespace hansa::cloud {

std::string Endpoint::host() const {
  return authority.substr(0, authority.find(':', authority.starts_with('[') ? authority.find(']') : 0));
}

Result<Endpoint> parse_endpoint(std::string_view text, std::string_view default_scheme) {
  constexpr std::uint64_t max_port = 65'535;
  const auto malformed = [](std::string reason) {
    return make_error(ErrorCode::invalid, std::move(reason) + "; expected a URL such as https://host:9000");
  };
  if (std::ranges::any_of(text, [](unsigned char c) { return c <= ' ' || c >= 0x7F; }) ||
      text.find_first_of("@?#") != std::string_view::npos) {
    return malformed("the URL contains a space, a user name, a query or a character outside ASCII");
  }
  Endpoint endpoint{.scheme = std::string(default_scheme), .authority = {}, .path = {}};
  if (const auto end = text.find("://"); end != std::string_view::npos) {
    endpoint.scheme = text.substr(0, end);
    text.remove_prefix(end + 3);
  }
  while (text.ends_with('/')) text.remove_suffix(1);
  endpoint.authority = text.substr(0, text.find('/'));
  endpoint.path = text.substr(endpoint.authority.size());
  std::ranges::transform(endpoint.scheme, endpoint.scheme.begin(), http::lower);
  std::ranges::transform(endpoint.authority, endpoint.authority.begin(), http::lower);
  if (endpoint.scheme != "http" && endpoint.scheme != "https") return malformed("the scheme is not http or https");

  const std::string host = endpoint.host();
  if (host.empty()) return malformed("the URL has no host");
  const bool bracketed = host.starts_with('[') && host.ends_with(']');
  const std::string name = bracketed ? host.substr(1, host.size() - 2) : host;
  const bool port_follows = host.size() == endpoint.authority.size() || endpoint.authority[host.size()] == ':';
  if (name.find_first_of(bracketed ? "[]" : "[]:") != std::string::npos || !port_follows) {
    return malformed("the host has a misplaced bracket or colon");
  }
  if (host.size() < endpoint.authority.size()) {
    const auto port = http::parse_decimal(endpoint.authority.substr(host.size() + 1));
    if (!port || *port == 0 || *port > max_port) return malformed("the port is not a number from 1 to 65535");
    if (*port == (endpoint.scheme == "http" ? 80U : 443U)) endpoint.authority = host;
  }
  return endpoint;
}

std::string encode_query(const Query& query) {
  std::string text;
  for (const auto& [name, value] : query) {
    if (!text.empty()) text += '&';
    text += http::percent_encode(name, "") + '=' + http::percent_encode(value, "");
  }
  return text;
}

}  // namespace hansa::cloud
