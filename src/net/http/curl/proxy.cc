#include "net/http/curl/proxy.h"

#include <arpa/inet.h>

#include <array>
#include <cstdlib>
#include <ranges>
#include <string_view>
#include <vector>

#include "net/http/protocol/text.h"

namespace hansa::http::curl {
namespace {

std::string first_variable(const char* name, const char* alternative) {
  for (const char* candidate : {name, alternative}) {
    const char* value = std::getenv(candidate);
    if (value != nullptr && *value != '\0') return value;
  }
  return {};
}

// Returns the 4 or 16 bytes of an IP address, or no bytes if `text` is not one.
std::vector<unsigned char> address_bytes(std::string_view text) {
  const std::string terminated(text);
  std::array<unsigned char, sizeof(in6_addr)> bytes{};
  if (::inet_pton(AF_INET, terminated.c_str(), bytes.data()) == 1) {
    return {bytes.begin(), bytes.begin() + sizeof(in_addr)};
  }
  if (::inet_pton(AF_INET6, terminated.c_str(), bytes.data()) == 1) return {bytes.begin(), bytes.end()};
  return {};
}

bool in_block(std::string_view host, std::string_view block) {
  const std::size_t slash = block.find('/');
  const auto address = address_bytes(host);
  const auto network = address_bytes(block.substr(0, slash));
  const auto bits = parse_decimal(block.substr(slash + 1));
  if (address.empty() || address.size() != network.size() || !bits || *bits > address.size() * 8) return false;
  for (std::size_t bit = 0; bit < *bits; ++bit) {
    if (((address[bit / 8] ^ network[bit / 8]) & (0x80 >> (bit % 8))) != 0) return false;
  }
  return true;
}

bool matches_exception(const Origin& origin, std::string_view entry) {
  if (entry == "*") return true;
  if (entry.contains('/')) return in_block(origin.host, entry);
  const std::size_t colon = entry.rfind(':');
  if (colon != std::string_view::npos && !entry.ends_with(']') && address_bytes(entry).empty()) {
    if (parse_decimal(entry.substr(colon + 1)) != origin.port) return false;
    entry = entry.substr(0, colon);
  }
  if (entry.starts_with('[') && entry.ends_with(']')) entry = entry.substr(1, entry.size() - 2);
  if (const auto address = address_bytes(origin.host); !address.empty()) return address == address_bytes(entry);
  if (entry.starts_with("*.")) entry.remove_prefix(1);
  const std::string_view host = origin.host;
  if (entry.empty() || entry.size() > host.size()) return false;
  const std::size_t start = host.size() - entry.size();
  return same_name(host.substr(start), entry) && (start == 0 || entry.front() == '.' || host[start - 1] == '.');
}

}  // namespace

ProxySettings proxies_from_environment() {
  return {.http = first_variable("HTTP_PROXY", "http_proxy"),
          .https = first_variable("HTTPS_PROXY", "https_proxy"),
          .exceptions = first_variable("NO_PROXY", "no_proxy")};
}

std::string proxy_for(const ProxySettings& settings, const Origin& origin) {
  const std::string& proxy = origin.tls ? settings.https : settings.http;
  if (proxy.empty()) return {};
  if (origin.host == "localhost" || in_block(origin.host, "127.0.0.0/8") || in_block(origin.host, "::1/128")) return {};
  for (const auto entry : std::views::split(settings.exceptions, ',')) {
    if (matches_exception(origin, trimmed(std::string_view(entry)))) return {};
  }
  return proxy;
}

}  // namespace hansa::http::curl
