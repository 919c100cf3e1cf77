// Applies http.externalUrl, the URLs at which clients reach this server: http(s)://host[:port][/prefix], without a
// final slash. The configuration ensures that the prefix needs no escaping in a URL or in HTML.
//
// Handlers know nothing of the prefix. They match and return paths such as "/v2/", and the functions here translate.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "net/http/protocol/message.h"

namespace hansa::api {

// In a request that a cache node has forwarded, this is the Host field with which the cache node reached this server.
inline constexpr std::string_view store_host_header = "Hansa-Store-Host";

// What a request reveals about the URL that its client has used.
enum class HostMatch : std::uint8_t {
  exact,     // It has the scheme and the host of the chosen URL, in the same spelling.
  probable,  // The spelling or the scheme differs, or a proxy may have replaced the host.
  none,      // It is not listed.
};

struct ChosenUrl {
  std::string url = {};  // A listed URL, and never text from the request. Empty only if the list is.
  HostMatch match = HostMatch::none;
};

// Decides with which URL this server names itself to a client (ADR 119).
//
// Thread safety: all methods are thread-safe.
class ExternalUrls {
 public:
  void replace(std::vector<std::string> urls);

  // Returns the URL whose host X-Forwarded-Host names, or else the one that Host names, or else the first. Among URLs
  // with one host, it prefers the client's scheme. A forged field can only select another listed URL.
  ChosenUrl choose(const http::Request& request) const;
  // Returns true if `origin`, the value of an Origin field, is that of a listed URL.
  bool has_origin(std::string_view origin) const;
  // Returns true if a listed URL has another host or port than `host`, the value of a Host field.
  bool has_other_than(std::string_view host) const;
  // Returns the registry that containerd's `?ns=` names, or an empty string if the parameter is absent or names this
  // registry. containerd also sends it to a cache node or a member that stands in for this registry. The names of this
  // registry are the hosts of the listed URLs. Without any, they are those in Host and in store_host_header.
  std::string_view foreign_registry(const http::Request& request) const;

 private:
  mutable Mutex mutex_;
  std::vector<std::string> urls_ HANSA_GUARDED_BY(mutex_);
};

// Returns true if `host`, the value of a Host field (RFC 9110, section 7.2), names the host and the port of `url`.
bool url_has_host(std::string_view url, std::string_view host);

// Returns "host[:port]", or an empty string if `url` is empty.
std::string_view authority_of(std::string_view url);

// Returns "http(s)://host[:port]", or an empty string if `url` is empty.
std::string_view origin_of(std::string_view url);

// Returns the path of `url`, such as "/registry", or an empty string if it has none.
std::string_view prefix_of(std::string_view url);

// Removes `prefix` from the start of a path's segments, if it is there. The prefix alone becomes the path "/".
void strip_prefix(std::string_view prefix, std::vector<std::string>& segments);

// Puts `prefix` before the paths in the Location and Link headers. Absolute URLs stay as they are.
void add_prefix(std::string_view prefix, http::Response& response);

// Returns whether the client used TLS, either to this server or, according to X-Forwarded-Proto, to a proxy.
bool client_uses_tls(const http::Request& request);

}  // namespace hansa::api
