// Selects the proxy for a request. The rules are those of Go's net/http, which zot and the container tools follow.
// libcurl's own rules differ: it ignores HTTP_PROXY in upper case, and ports and "*." in NO_PROXY.
#pragma once

#include <cstdint>
#include <string>

namespace hansa::http::curl {

// The server that a URL names.
struct Origin {
  bool tls = false;
  std::string host;  // In lower case. An IPv6 address has no brackets.
  std::uint16_t port = 0;
};

struct ProxySettings {
  std::string http;  // The URL of the proxy for http requests, or empty. It may contain a password.
  std::string https;
  // The servers to contact directly, separated by commas. "*" matches all. "example.com" matches that name and the
  // names below it, and ".example.com" or "*.example.com" only those below it. An IP address or a CIDR block matches a
  // URL that contains such an address. A name or an address may be followed by ":port".
  std::string exceptions;
};

// Reads HTTP_PROXY, HTTPS_PROXY and NO_PROXY, or else their lower-case forms.
ProxySettings proxies_from_environment();

// Returns the URL of the proxy, or empty text for a direct connection. Loopback servers never use a proxy.
std::string proxy_for(const ProxySettings& settings, const Origin& origin);

}  // namespace hansa::http::curl
