// The join URL of cache nodes, which `hansa cache create` prints:
//
//   hansa-cache://SERVER[,SERVER...]/#CREDENTIAL        for store nodes with TLS
//   hansa-cache+http://SERVER[,SERVER...]/#CREDENTIAL   for store nodes without
//
// A SERVER is host[:port][/path], and may be a load balancer. All functions are pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace hansa::cache {

inline constexpr std::size_t max_join_servers = 16;
inline constexpr std::size_t max_url_bytes = 512;  // Of one server.

// The client listener of a store node or of a cache node.
struct Server {
  bool tls = false;
  std::string address;  // host:port
  std::string prefix;   // Empty, or a path without a final slash.

  std::string url() const { return (tls ? "https://" : "http://") + address + prefix; }
  bool operator==(const Server&) const = default;
};

// Parses http(s)://host[:port][/path]. Fails with ErrorCode::invalid.
Result<Server> parse_server(std::string_view url);

struct JoinUrl {
  std::vector<Server> servers;  // Not empty. Either all or none use TLS.
  std::string credential;
  bool operator==(const JoinUrl&) const = default;
};

// Returns true if `url` is meant for a cache node, even if it is malformed.
bool is_join_url(std::string_view url);
// Fails with ErrorCode::invalid. The message does not repeat `url`.
Result<JoinUrl> parse_join_url(std::string_view url);
// Parses the URLs of the servers for a JoinUrl. Fails with ErrorCode::invalid.
Result<std::vector<Server>> parse_join_servers(const std::vector<std::string>& urls);
std::string to_string(const JoinUrl& url);

}  // namespace hansa::cache
