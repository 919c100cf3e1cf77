#include "host/bootstrap/own_address.h"

#include <fmt/core.h>

#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>

namespace hansa::bootstrap {
namespace {

using AddressList = std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)>;

// Returns empty text for an address that is not IPv4 or IPv6.
std::string numeric_host(const sockaddr* address) {
  if (address == nullptr || (address->sa_family != AF_INET && address->sa_family != AF_INET6)) return {};
  const socklen_t length = address->sa_family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
  std::array<char, NI_MAXHOST> host{};
  return ::getnameinfo(address, length, host.data(), host.size(), nullptr, 0, NI_NUMERICHOST) == 0 ? host.data() : "";
}

AddressList look_up_host(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_DGRAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), "9", &hints, &found) != 0) found = nullptr;
  return {found, &::freeaddrinfo};
}

std::vector<std::string> resolve_host(const std::string& host) {
  std::vector<std::string> out;
  const AddressList list = look_up_host(host);
  for (const addrinfo* one = list.get(); one != nullptr; one = one->ai_next) out.push_back(numeric_host(one->ai_addr));
  return out;
}

// Connecting a UDP socket selects a route and sends nothing.
std::string source_address_towards(const std::string& destination) {
  const AddressList target = look_up_host(destination);
  const int socket = target ? ::socket(target->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
  if (socket < 0) return {};
  sockaddr_storage source{};
  socklen_t length = sizeof source;
  auto* address = reinterpret_cast<sockaddr*>(&source);
  const bool routed =
      ::connect(socket, target->ai_addr, target->ai_addrlen) == 0 && ::getsockname(socket, address, &length) == 0;
  ::close(socket);
  return routed ? numeric_host(address) : std::string();
}

bool is_loopback_address(const std::string& address) {
  return address.starts_with("127.") || address == "::1";
}

bool is_wildcard(const std::string& address) {
  return address.empty() || address == "0.0.0.0" || address == "::";
}

std::string with_brackets(const std::string& host) {
  return host.contains(':') ? "[" + host + "]" : host;
}

std::string bare_host(const std::string& host) {
  return host.starts_with('[') ? host.substr(1, host.size() - 2) : host;
}

std::optional<std::string> own_member_host(const config::Config& config, std::uint16_t port,
                                           const NetworkFacts& network) {
  if (config.cluster.members.empty()) return std::nullopt;
  std::set<std::string> listening = network.interfaces;
  if (const std::string& bound = config.http.address; !is_wildcard(bound)) {
    const auto addresses = network.resolve(bound);
    listening = {addresses.begin(), addresses.end()};
  }
  for (const std::string& entry : config.cluster.members) {
    const auto member = config::parse_host_port(entry);
    if (!member || member->port != port) continue;
    // The name of a service resolves to all its pods, and identifies none of them.
    const auto addresses = network.resolve(bare_host(member->host));
    const auto is_own = [&](const std::string& address) { return listening.contains(address); };
    const auto is_local = [&](const std::string& address) { return is_own(address) || is_loopback_address(address); };
    if (std::ranges::any_of(addresses, is_own) && std::ranges::all_of(addresses, is_local)) return member->host;
  }
  return std::nullopt;
}

std::string machine_host(const NetworkFacts& network) {
  std::string address = network.default_route;
  for (const std::string& one : network.interfaces) {
    // An address with a zone is valid only on its link.
    if (address.empty() && !is_loopback_address(one) && !one.contains('%')) address = one;
  }
  return address.empty() ? "127.0.0.1" : with_brackets(address);
}

}  // namespace

NetworkFacts network_facts() {
  NetworkFacts facts;
  facts.resolve = resolve_host;
  if (ifaddrs* first = nullptr; ::getifaddrs(&first) == 0) {
    for (const ifaddrs* one = first; one != nullptr; one = one->ifa_next) {
      facts.interfaces.insert(numeric_host(one->ifa_addr));
    }
    facts.interfaces.erase("");
    ::freeifaddrs(first);
  }
  // These addresses are reserved for documentation (RFC 5737, RFC 3849), so only a default route leads to them.
  facts.default_route = source_address_towards("192.0.2.1");
  if (facts.default_route.empty()) facts.default_route = source_address_towards("2001:db8::1");
  return facts;
}

OwnAddress own_address(const config::Config& config, std::uint16_t port, const NetworkFacts& network) {
  const config::Cluster& cluster = config.cluster;
  std::string host = cluster.peer.substr(0, cluster.peer.rfind(':'));
  if (host.empty()) host = own_member_host(config, port, network).value_or("");
  if (host.empty() && !is_wildcard(config.http.address)) host = with_brackets(config.http.address);
  if (host.empty()) host = machine_host(network);
  const std::string listener = fmt::format("{}:{}", host, port);
  return {.url = cluster.url.empty() ? (config.http.tls ? "https://" : "http://") + listener : cluster.url,
          .peer = cluster.peer.empty() ? listener : cluster.peer};
}

}  // namespace hansa::bootstrap
