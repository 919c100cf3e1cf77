#include "extensions/openid/return_url.h"

#include <algorithm>

#include "net/cloud/url.h"

namespace hansa::openid {

std::optional<std::string> canonical_origin(std::string_view url) {
  auto parsed = cloud::parse_url(url);
  return parsed ? std::optional(std::move(parsed->origin)) : std::nullopt;
}

std::string safe_return_url(std::string_view requested, const std::vector<std::string>& origins) {
  // Browsers drop tabs and line breaks from a URL and read a backslash as a slash, which can turn a path into a host.
  const auto is_plain = [](unsigned char c) { return c > ' ' && c < 0x7F && c != '\\'; };
  if (requested.size() > max_return_url_bytes || !std::ranges::all_of(requested, is_plain)) return "/";
  if (requested.empty() || (requested.starts_with('/') && !requested.starts_with("//"))) return std::string(requested);
  const auto origin = canonical_origin(requested);
  return origin && std::ranges::find(origins, *origin) != origins.end() ? std::string(requested) : "/";
}

}  // namespace hansa::openid
