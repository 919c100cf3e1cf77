// The setting cluster.route, and pure functions on the URL at which clients reach a member (cluster.node.url): which
// clients follow a redirect to it (ADR 18).
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hansa::cluster {

// The values of the setting cluster.route, which determines the member that sends a blob to a client.
enum class Route : std::uint8_t {
  automatic,     // Like redirect for a client that has addressed this member directly, and like proxy for all others.
  behind_proxy,  // The same as proxy. It is not a value of the setting; see effective_route().
  redirect,      // The client is redirected to the best member for the blob.
  proxy,         // The member that received the request serves it, and fetches the blob if necessary.
  local,         // The same as proxy.
};

constexpr bool ever_redirects(Route route) {
  return route == Route::automatic || route == Route::redirect;
}

// Returns Route::behind_proxy instead of Route::automatic if http.externalUrl names another host or port than the
// member's own URL. A proxy then exists, and its requests may look exactly like those of a direct client.
Route effective_route(Route configured, std::string_view own_url, const std::vector<std::string>& external_urls);

// Returns true if `host`, the value of a Host field (RFC 9110, section 7.2), names the host and the port of `url`.
bool is_host_of(std::string_view url, std::string_view host);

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

// Returns one line for each group of clients that is not redirected to some of the members with these URLs. It says how
// their load is spread instead, and how to get redirects. None of these conditions is a fault.
// For `has_indirect_clients`, see RedirectSelector::has_served_indirect_client().
std::vector<std::string> balancing_limits(Route route, std::span<const std::string> urls,
                                          bool has_indirect_clients = false);

}  // namespace hansa::cluster
