// Identifies the client of a request, for limits, conditions, sessions and logs. Pure functions.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "net/http/protocol/address_range.h"
#include "net/http/protocol/message.h"

namespace hansa::http {

inline constexpr std::string_view forwarded_for_field = "X-Forwarded-For";

// Returns true if `address` is an IP address in one of the ranges.
bool is_trusted_proxy(std::string_view address, std::span<const AddressRange> trusted_proxies);

// Returns the address of the client of a request that arrived from the TCP peer `peer`.
//
// Each proxy appends the address of its own peer to X-Forwarded-For, so an entry is reliable only if a trusted proxy
// wrote it. The client is therefore the last entry that is not itself trusted. For example, if 10.0.0.0/8 is trusted
// and 10.0.0.1 sends "203.0.113.9, 192.0.2.7, 10.0.0.2", the client is 192.0.2.7, who may have forged the first entry.
//
// Returns `peer` if that address is not trusted, if the field is absent, or if the deciding entry is malformed. If all
// entries are trusted, the first is the client. An entry may have a port, which some cloud gateways add.
std::string client_address(std::string_view peer, const Headers& headers,
                           std::span<const AddressRange> trusted_proxies);

// Returns true if anything about the request suggests that it has passed a proxy, trusted or not. A client can forge
// these signs, so the result must never grant a right.
bool shows_sign_of_proxy(const Request& request);

// Returns the key under which `address` (see Connection::client) is counted. For IPv4 this is the address, which may be
// shared behind NAT. For IPv6 it is the /64 prefix, such as "2001:db8:0:1::/64", because a client can choose the
// remaining bits freely. Any other text is returned unchanged.
std::string client_network(std::string_view address);

}  // namespace hansa::http
