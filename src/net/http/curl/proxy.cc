#include "net/http/curl/proxy.h"

#include <cstdlib>
#include <ranges>
#include <string_view>

#include "net/http/protocol/address_range.h"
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

bool in_block(std::string_view host, std::string_view block) {
  const auto address = IpAddress::parse(host);
  const auto range = AddressRange::parse(block);
  return address && range && range->contains(*address);
}

bool matches_exception(const Origin& origin, std::string_view entry) {
  if (entry == "*") return true;
  if (entry.contains('/')) return in_block(origin.host, entry);
  const std::size_t colon = entry.rfind(':');
  if (colon != std::string_view::npos && !entry.ends_with(']') && !IpAddress::parse(entry)) {
    if (parse_decimal(entry.substr(colon + 1)) != origin.port) return false;
    entry = entry.substr(0, colon);
  }
  if (entry.starts_with('[') && entry.ends_with(']')) entry = entry.substr(1, entry.size() - 2);
  if (const auto address = IpAddress::parse(origin.host)) return address == IpAddress::parse(entry);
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
