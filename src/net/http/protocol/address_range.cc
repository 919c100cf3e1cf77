#include "net/http/protocol/address_range.h"

#include <arpa/inet.h>

#include <algorithm>

#include "net/http/protocol/text.h"

namespace hansa::http {
namespace {

constexpr std::array<std::uint8_t, 12> mapped_ipv4_prefix = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
constexpr std::size_t ipv4_bits = 32;
constexpr std::size_t ipv6_bits = 128;

}  // namespace

std::optional<IpAddress> IpAddress::parse(std::string_view text) {
  if (text.size() >= INET6_ADDRSTRLEN || text.contains('\0')) return std::nullopt;
  const std::string terminated(text);
  IpAddress address;
  if (::inet_pton(AF_INET6, terminated.c_str(), address.bytes.data()) == 1) return address;
  std::ranges::copy(mapped_ipv4_prefix, address.bytes.begin());
  if (::inet_pton(AF_INET, terminated.c_str(), &address.bytes[mapped_ipv4_prefix.size()]) == 1) return address;
  return std::nullopt;
}

bool IpAddress::is_ipv4() const {
  return std::equal(mapped_ipv4_prefix.begin(), mapped_ipv4_prefix.end(), bytes.begin());
}

std::string IpAddress::text() const {
  std::array<char, INET6_ADDRSTRLEN> out{};
  const std::size_t first = is_ipv4() ? mapped_ipv4_prefix.size() : 0;
  ::inet_ntop(is_ipv4() ? AF_INET : AF_INET6, &bytes[first], out.data(), out.size());
  return out.data();
}

std::optional<AddressRange> AddressRange::parse(std::string_view text) {
  const std::size_t slash = text.find('/');
  const auto network = IpAddress::parse(text.substr(0, slash));
  if (!network) return std::nullopt;
  if (slash == std::string_view::npos) return AddressRange{.network = *network, .prefix_bits = ipv6_bits};
  const std::size_t width = text.contains(':') ? ipv6_bits : ipv4_bits;
  const auto bits = parse_decimal(text.substr(slash + 1));
  if (!bits || *bits > width) return std::nullopt;
  return AddressRange{.network = *network, .prefix_bits = ipv6_bits - width + *bits};
}

bool AddressRange::contains(const IpAddress& address) const {
  for (std::size_t bit = 0; bit < prefix_bits; ++bit) {
    if (((address.bytes[bit / 8] ^ network.bytes[bit / 8]) & (0x80 >> (bit % 8))) != 0) return false;
  }
  return address.is_ipv4() == network.is_ipv4();
}

}  // namespace hansa::http
