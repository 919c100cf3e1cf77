#include "cluster/routing/client_url.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>

#include "base/oci/clients.h"
#include "base/strings.h"
#include "net/cloud/url.h"

namespace hansa::cluster {
namespace {

enum class HostKind : std::uint8_t {
  global,           // A host name or a public address.
  private_address,  // RFC 1918 or RFC 4193.
  local_address,    // Loopback, link-local or unspecified, so its meaning depends on where the client is.
};

HostKind ipv4_kind(std::uint8_t a, std::uint8_t b) {
  if (a == 0 || a == 127 || (a == 169 && b == 254)) return HostKind::local_address;
  if (a == 10 || (a == 172 && b >= 16 && b < 32) || (a == 192 && b == 168)) return HostKind::private_address;
  return HostKind::global;
}

HostKind host_kind(const std::string& host) {
  std::array<std::uint8_t, 16> bytes{};
  if (!host.starts_with('[')) {
    return ::inet_pton(AF_INET, host.c_str(), bytes.data()) == 1 ? ipv4_kind(bytes[0], bytes[1]) : HostKind::global;
  }
  if (::inet_pton(AF_INET6, host.substr(1, host.size() - 2).c_str(), bytes.data()) != 1) return HostKind::local_address;
  if (std::ranges::all_of(std::span(bytes).first(10), [](std::uint8_t byte) { return byte == 0; })) {
    const bool mapped_ipv4 = bytes[10] == 0xff && bytes[11] == 0xff;
    return mapped_ipv4 ? ipv4_kind(bytes[12], bytes[13]) : HostKind::local_address;
  }
  if (bytes[0] == 0xfe && (bytes[1] & 0xc0) == 0x80) return HostKind::local_address;
  return (bytes[0] & 0xfe) == 0xfc ? HostKind::private_address : HostKind::global;
}

}  // namespace

Route effective_route(Route configured, std::string_view own_url, const std::vector<std::string>& external_urls) {
  if (configured != Route::automatic) return configured;
  const auto own = cloud::parse_endpoint(own_url, "");
  const auto is_own = [&own](const std::string& url) {
    const auto external = cloud::parse_endpoint(url, "");
    return own && external && own->address() == external->address();
  };
  return std::ranges::all_of(external_urls, is_own) ? configured : Route::behind_proxy;
}

bool is_host_of(std::string_view url, std::string_view host) {
  const auto server = cloud::parse_endpoint(url, "");
  if (!server || host.empty()) return false;
  const auto addressed = cloud::parse_endpoint(host, server->scheme);
  return addressed && addressed->address() == server->address();
}

bool follows_private_redirects(std::string_view user_agent) {
  return oci::has_quirk(user_agent, oci::ClientQuirk::follows_private_redirects) &&
         !oci::has_quirk(user_agent, oci::ClientQuirk::refuses_private_redirects);
}

bool may_redirect_to(std::string_view url, ClientTraits client) {
  const auto parts = cloud::parse_url(url);
  if (!parts || (client.secure && !parts->is_https())) return false;
  const HostKind kind = host_kind(parts->server().host());
  if (kind == HostKind::global) return true;
  return client.follows_private && (kind == HostKind::private_address || client.on_this_machine);
}

std::vector<std::string> balancing_limits(Route route, std::span<const std::string> urls, bool has_indirect_clients) {
  if (urls.size() < 2) return {};
  const std::string hint = "; for redirects, set cluster.route to redirect if the clients reach every cluster.node.url";
  if (route == Route::behind_proxy) return {"by the proxy that http.externalUrl names" + hint};
  if (!ever_redirects(route)) return {"by the clients or their load balancer, as cluster.route specifies"};
  std::string local;
  std::string private_only;
  std::string plain;
  bool has_tls = false;
  for (const std::string& url : urls) {
    has_tls = has_tls || url.starts_with("https:");
    if (!may_redirect_to(url, {.secure = false, .follows_private = true})) {
      strings::append_item(local, ", ", url);
      continue;
    }
    if (!may_redirect_to(url, {.secure = false, .follows_private = false}))
      strings::append_item(private_only, ", ", url);
    if (!may_redirect_to(url, {.secure = true, .follows_private = true})) strings::append_item(plain, ", ", url);
  }
  std::vector<std::string> out;
  if (has_indirect_clients) out.push_back("by their proxy or DNS, for clients that use another host name" + hint);
  if (!local.empty()) {
    out.push_back("by the clients; for redirects to " + local + ", use a host name in cluster.node.url");
  }
  if (!private_only.empty()) {
    out.push_back("by redirects; to also redirect crane, other go-containerregistry tools and unknown clients to " +
                  private_only + ", use a host name in cluster.node.url");
  }
  // Without TLS on any member, no direct client uses it.
  if (has_tls && !plain.empty()) {
    out.push_back("by redirects; to also redirect clients that use TLS to " + plain + ", enable TLS there");
  }
  return out;
}

}  // namespace hansa::cluster
