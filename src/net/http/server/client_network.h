// Identifies clients for per-client limits.
#pragma once

#include <string>
#include <string_view>

namespace hansa::http {

// Returns the key under which `address` (see Connection::client) is counted. For IPv4 this is the address, which may be
// shared behind NAT. For IPv6 it is the /64 prefix, such as "2001:db8:0:1::/64", because a client can choose the
// remaining bits freely. Any other text is returned unchanged.
std::string client_network(std::string_view address);

}  // namespace hansa::http
