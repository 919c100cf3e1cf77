// Opens listening sockets with plain system calls.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

struct sockaddr_storage;

namespace hansa::http {

struct Listeners {
  std::vector<int> descriptors;  // One socket per loop, all on the same port. The caller must close them.
  std::uint16_t port = 0;
};

// Opens `count` listening sockets. `address` is an IP address, a host name, or empty for all addresses. A host name
// resolves to its first IPv4 address if it has one. If `port` is 0, the kernel chooses it. Blocks during name
// resolution. Errors have Subject::config and suggest a fix.
Result<Listeners> open_listeners(const std::string& address, std::uint16_t port, std::size_t count);

// Returns `count` duplicates of a listening socket, and makes it non-blocking. `descriptor` stays open.
Result<Listeners> share_listener(int descriptor, std::size_t count);

struct PeerAddress {
  std::string address;
  std::uint16_t port = 0;
};
PeerAddress peer_address(const sockaddr_storage& from);

// Returns true if the peer of the connection `descriptor`, whose address is `peer`, is on this machine.
bool is_local_peer(int descriptor, const std::string& peer);

// Returns the address on which `descriptor` listens, or nullopt if it is not a listening TCP socket.
std::optional<PeerAddress> listening_address(int descriptor);

}  // namespace hansa::http
