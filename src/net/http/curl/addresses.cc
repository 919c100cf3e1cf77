#include "net/http/curl/addresses.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <initializer_list>
#include <memory>

namespace hansa::http::curl {
namespace {

using io::AddressClass;

// `bytes` has four elements.
AddressClass class_of_ipv4(const std::uint8_t* bytes) {
  const int first = bytes[0];
  const int second = bytes[1];
  if (first == 0 || first == 127 || first >= 224 || (first == 169 && second == 254)) return AddressClass::local;
  const bool is_private = first == 10 || (first == 172 && second / 16 == 1) || (first == 192 && second == 168) ||
                          (first == 100 && second / 64 == 1) || (first == 198 && second / 2 == 9) ||
                          (first == 192 && second == 0 && bytes[2] == 0);
  return is_private ? AddressClass::private_network : AddressClass::public_network;
}

AddressClass class_of_ipv6(const in6_addr& address) {
  const std::uint8_t* const bytes = address.s6_addr;
  const auto begins_with = [bytes](std::initializer_list<std::uint8_t> prefix) {
    return std::equal(prefix.begin(), prefix.end(), bytes);
  };
  // IPv4-mapped addresses (RFC 4291), NAT64 (RFC 6052) and 6to4 (RFC 3056).
  if (begins_with({0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xFF, 0xFF})) return class_of_ipv4(bytes + 12);
  if (begins_with({0, 0x64, 0xFF, 0x9B, 0, 0, 0, 0, 0, 0, 0, 0})) return class_of_ipv4(bytes + 12);
  if (begins_with({0x20, 0x02})) return class_of_ipv4(bytes + 2);
  if (bytes[0] == 0xFC || bytes[0] == 0xFD) return AddressClass::private_network;
  return (bytes[0] & 0xE0) == 0x20 ? AddressClass::public_network : AddressClass::local;  // Global unicast is 2000::/3.
}

}  // namespace

AddressClass class_of(const sockaddr& address) {
  if (address.sa_family == AF_INET6) {
    sockaddr_in6 six{};
    std::memcpy(&six, &address, sizeof six);
    return class_of_ipv6(six.sin6_addr);
  }
  if (address.sa_family != AF_INET) return AddressClass::local;
  sockaddr_in four{};
  std::memcpy(&four, &address, sizeof four);
  return class_of_ipv4(reinterpret_cast<const std::uint8_t*>(&four.sin_addr));
}

AddressClass class_of(const std::string& address) {
  in6_addr bytes{};
  if (::inet_pton(AF_INET, address.c_str(), &bytes) == 1) return class_of_ipv4(bytes.s6_addr);
  return ::inet_pton(AF_INET6, address.c_str(), &bytes) == 1 ? class_of_ipv6(bytes) : AddressClass::local;
}

AddressClass resolve_class(const std::string& host) {
  AddressClass deepest = AddressClass::public_network;
  addrinfo* list = nullptr;
  if (::getaddrinfo(host.c_str(), nullptr, nullptr, &list) != 0) return deepest;
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owner(list, ::freeaddrinfo);
  for (const addrinfo* one = list; one != nullptr; one = one->ai_next) {
    deepest = std::max(deepest, class_of(*one->ai_addr));
  }
  return deepest;
}

std::string forbidden_address_text(AddressClass found) {
  return std::string("the server has a ") + (found == AddressClass::local ? "loopback or link-local" : "private") +
         " address";
}

}  // namespace hansa::http::curl
