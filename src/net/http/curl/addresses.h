// Classifies the addresses of servers, by IANA's registries of special-purpose addresses (RFC 6890).
#pragma once

#include <sys/socket.h>

#include <string>

#include "base/io/http_client.h"

namespace hansa::http::curl {

// An IPv6 address that embeds an IPv4 address has the class of that one. Anything but an IP address counts as local.
io::AddressClass class_of(const sockaddr& address);
io::AddressClass class_of(const std::string& address);

// Returns the least exposed class among the addresses of `host`, or public_network if it has none. Blocks.
io::AddressClass resolve_class(const std::string& host);

// Returns the end of the message about a server that HttpExchange::deepest_address forbids.
std::string forbidden_address_text(io::AddressClass found);

}  // namespace hansa::http::curl
