#include "host/api/external_url.h"

#include <algorithm>
#include <utility>

#include "net/http/protocol/text.h"
#include "net/http/server/client_network.h"

namespace hansa::api {
namespace {

bool is_https_url(std::string_view url) {
  return url.starts_with("https:");
}

// Removes the default port of the scheme of `url` from the end of `text`.
std::string_view without_default_port(std::string_view text, std::string_view url) {
  const std::string_view port = is_https_url(url) ? ":443" : ":80";
  if (text.ends_with(port)) text.remove_suffix(port.size());
  return text;
}

// Each proxy may append to such a field, so the first element is about the client.
std::string_view first_forwarded(const http::Request& request, std::string_view name) {
  const std::string_view list = request.headers.get(name).value_or("");
  return http::trimmed(list.substr(0, list.find(',')));
}

// A client that uses TLS never selects a plain URL, because it would send its password there.
const std::string* find_listed_url(const std::vector<std::string>& urls, std::string_view host, bool uses_tls) {
  const std::string* secure = nullptr;
  for (const std::string& url : urls) {
    if (!url_has_host(url, host)) continue;
    if (is_https_url(url) == uses_tls) return &url;
    if (is_https_url(url) && secure == nullptr) secure = &url;
  }
  return secure;
}

}  // namespace

void ExternalUrls::replace(std::vector<std::string> urls) {
  const MutexLock lock(mutex_);
  urls_ = std::move(urls);
}

ChosenUrl ExternalUrls::choose(const http::Request& request) const {
  const std::string_view host = request.headers.get("Host").value_or("");
  const std::string_view forwarded = first_forwarded(request, "X-Forwarded-Host");
  const std::string_view used = forwarded.empty() ? host : forwarded;
  const bool uses_tls = client_uses_tls(request);
  const MutexLock lock(mutex_);
  if (urls_.empty()) return {};
  for (const std::string_view name : {used, host}) {
    const std::string* url = find_listed_url(urls_, name, uses_tls);
    if (url == nullptr) continue;
    const bool is_exact = authority_of(*url) == used && is_https_url(*url) == uses_tls;
    return {.url = *url, .match = is_exact ? HostMatch::exact : HostMatch::probable};
  }
  const bool may_be_replaced = forwarded.empty() && http::shows_sign_of_proxy(request);
  return {.url = urls_.front(), .match = may_be_replaced ? HostMatch::probable : HostMatch::none};
}

// Browsers omit the default port from Origin.
bool ExternalUrls::has_origin(std::string_view origin) const {
  const MutexLock lock(mutex_);
  return std::ranges::any_of(urls_, [origin](const std::string& url) {
    return http::same_name(origin, without_default_port(origin_of(url), url));
  });
}

bool ExternalUrls::has_other_than(std::string_view host) const {
  const MutexLock lock(mutex_);
  return std::ranges::any_of(urls_, [host](const std::string& url) { return !url_has_host(url, host); });
}

std::string_view ExternalUrls::foreign_registry(const http::Request& request) const {
  const std::string_view named = request.query.get("ns").value_or("");
  if (named.empty()) return {};
  const auto is_named = [named](const std::string& url) { return url_has_host(url, named); };
  const auto field_is_named = [&](std::string_view field) {
    return is_named("https://" + std::string(request.headers.get(field).value_or("")));
  };
  const MutexLock lock(mutex_);
  const bool is_own = urls_.empty() ? field_is_named("Host") || field_is_named(store_host_header)
                                    : std::ranges::any_of(urls_, is_named);
  return is_own ? std::string_view() : named;
}

bool url_has_host(std::string_view url, std::string_view host) {
  return http::same_name(without_default_port(authority_of(url), url), without_default_port(host, url));
}

std::string_view authority_of(std::string_view url) {
  return url.empty() ? url : origin_of(url).substr(url.find("//") + 2);
}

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
  return request.connection.tls || http::same_name(first_forwarded(request, "X-Forwarded-Proto"), "https");
}

}  // namespace hansa::api
