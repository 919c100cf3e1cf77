#include "net/http/server/client_network.h"

#include <algorithm>
#include <array>
#include <cstdint>

#include "net/http/protocol/text.h"

namespace hansa::http {
namespace {

// Parses "ADDRESS", "IPV4:PORT", "[IPV6]" or "[IPV6]:PORT".
std::optional<IpAddress> parse_forwarded_entry(std::string_view entry) {
  if (auto plain = IpAddress::parse(entry)) return plain;
  const std::size_t colon = entry.rfind(':');
  if (colon != std::string_view::npos && parse_decimal(entry.substr(colon + 1))) entry = entry.substr(0, colon);
  if (entry.starts_with('[') && entry.ends_with(']')) return IpAddress::parse(entry.substr(1, entry.size() - 2));
  return entry.contains(':') ? std::nullopt : IpAddress::parse(entry);
}

bool is_in_any_range(const IpAddress& address, std::span<const AddressRange> ranges) {
  return std::ranges::any_of(ranges, [&address](const AddressRange& range) { return range.contains(address); });
}

}  // namespace

bool is_trusted_proxy(std::string_view address, std::span<const AddressRange> trusted_proxies) {
  if (trusted_proxies.empty()) return false;
  const auto parsed = IpAddress::parse(address);
  return parsed && is_in_any_range(*parsed, trusted_proxies);
}

// The list is read from its end, so nothing that the client wrote can change how the proxies' entries are split.
std::string client_address(std::string_view peer, const Headers& headers,
                           std::span<const AddressRange> trusted_proxies) {
  if (!is_trusted_proxy(peer, trusted_proxies)) return std::string(peer);
  std::string list;  // A comma precedes each entry.
  for (const std::string_view field : headers.all(forwarded_for_field)) list.append(",").append(field);
  std::optional<IpAddress> client;
  for (std::string_view rest = list; !rest.empty(); rest = rest.substr(0, rest.rfind(','))) {
    client = parse_forwarded_entry(trimmed(rest.substr(rest.rfind(',') + 1)));
    if (!client || !is_in_any_range(*client, trusted_proxies)) break;
  }
  return client ? client->text() : std::string(peer);
}

bool shows_sign_of_proxy(const Request& request) {
  constexpr std::array<std::string_view, 6> fields = {forwarded_for_field, "X-Forwarded-Host", "X-Forwarded-Proto",
                                                      "X-Real-IP",         "Forwarded",        "Via"};
  return request.connection.may_be_proxy ||
         std::ranges::any_of(fields, [&](std::string_view name) { return request.headers.get(name).has_value(); });
}

std::string client_network(std::string_view address) {
  auto network = address.contains(':') ? IpAddress::parse(address) : std::nullopt;
  if (!network) return std::string(address);
  constexpr std::ptrdiff_t network_bytes = 8;
  std::fill(network->bytes.begin() + network_bytes, network->bytes.end(), std::uint8_t{0});
  return network->text() + "/64";
}

}  // namespace hansa::http
