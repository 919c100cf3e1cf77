#include "host/api/external_url.h"

#include <algorithm>

#include "net/http/protocol/text.h"

namespace hansa::api {

std::string_view origin_of(std::string_view url) {
  if (url.empty()) return url;
  return url.substr(0, url.find('/', url.find("//") + 2));
}

std::string_view prefix_of(std::string_view url) {
  return url.substr(origin_of(url).size());
}

void strip_prefix(std::string_view prefix, std::vector<std::string>& segments) {
  if (prefix.empty()) return;
  const auto expected = http::split_path(prefix);
  if (!expected) return;
  const auto [unmatched, rest] = std::ranges::mismatch(*expected, segments);
  if (unmatched != expected->end()) return;
  segments.erase(segments.begin(), rest);
  if (segments.empty()) segments.emplace_back();
}

void add_prefix(std::string_view prefix, http::Response& response) {
  if (prefix.empty()) return;
  if (const auto location = response.headers.get("Location"); location && location->starts_with('/')) {
    response.headers.set("Location", std::string(*location).insert(0, prefix));
  }
  if (const auto link = response.headers.get("Link"); link && link->starts_with("</")) {
    response.headers.set("Link", std::string(*link).insert(1, prefix));
  }
}

bool client_uses_tls(const http::Request& request) {
  if (request.connection.tls) return true;
  const std::string_view schemes = request.headers.get("X-Forwarded-Proto").value_or("");
  return http::same_name(http::trimmed(schemes.substr(0, schemes.find(','))), "https");
}

}  // namespace hansa::api
