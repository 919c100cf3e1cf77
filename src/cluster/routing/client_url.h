// Pure functions on the URL at which clients reach a member (cluster.node.url): its parts, and which clients follow a
// redirect to it (ADR 18).
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/routing/route.h"

namespace hansa::cluster {

struct ClientUrl {
  bool tls = false;
  std::string host;     // A name or an IP address. An IPv6 address is in brackets.
  std::string address;  // host:port, with the scheme's default port if the URL has none.
  std::string path;     // Empty, or a prefix that starts with a slash and does not end with one.
};
// Returns nullopt unless `url` has the form http(s)://host[:port][/path].
std::optional<ClientUrl> parse_client_url(std::string_view url);

// Returns true if the client with this User-Agent is known to follow a redirect to a private IP address.
bool follows_private_redirects(std::string_view user_agent);

// The properties of a client that restrict where it may be redirected.
struct ClientTraits {
  bool secure = false;           // The client connected over TLS.
  bool follows_private = false;  // See follows_private_redirects().
  bool on_this_machine = false;  // The client connected from a loopback address. Members do not rely on this.
};
// Returns true if `client` may be redirected to `url`. No client is sent from TLS to plain HTTP, and only a client
// on this machine to a loopback, link-local or unspecified IP address.
bool may_redirect_to(std::string_view url, ClientTraits client);

// Returns one sentence for each group of clients that is not redirected to some of the members with these URLs.
std::vector<std::string> balancing_limits(Route route, std::span<const std::string> urls);

}  // namespace hansa::cluster
