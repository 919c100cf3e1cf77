#include "net/cloud/url.h"

#include <algorithm>
#include <boost/url/parse.hpp>
#include <boost/url/url.hpp>
#include <cstdint>

#include "base/strings.h"
#include "net/http/protocol/text.h"

namespace hansa::cloud {
namespace {

constexpr const char* bad_port = "the port is not a number from 1 to 65535";

Error malformed_url(std::string reason) {
  return make_error(ErrorCode::invalid, std::move(reason) + "; expected a URL such as https://host:9000");
}

// Adds one level of escapes for Boost.URL, which unwrap() removes. Boost.URL would otherwise rewrite the escapes that a
// signature covers, and refuse the brackets and single '%' that servers send.
std::string wrap(std::string_view text) {
  return http::percent_encode(text, "!$&'()*+,/:;=?@");
}

// Boost.URL's own decoding is not used here, because version 1.81 miscounts the length of a resolved path.
std::string unwrap(std::string_view text) {
  return http::percent_decode(text).value_or("");
}

std::string query_of(const boost::urls::url_view_base& url) {
  return url.has_query() ? "?" + unwrap(url.encoded_query()) : "";
}

std::string escaped_without_fragment(std::string_view text) {
  return http::percent_encode(text.substr(0, text.find('#')), "!$%&'()*+,/:;=?@[]");
}

struct AbsoluteUrl {
  Endpoint endpoint;  // Its path is as the URL has it.
  std::string query;
};

Result<AbsoluteUrl> parse_absolute(std::string_view text) {
  // Only the brackets around an IPv6 address are syntax. Elsewhere the dots are escaped too, because Boost.URL 1.81
  // cuts a host name such as 10.0.0.1.example off after the IPv4 address.
  const std::size_t head = text.substr(0, text.find('/') + 3).ends_with("://[") ? text.find(']') + 1 : 0;
  const std::string wrapped =
      std::string(text.substr(0, head)) + strings::replace_all(wrap(text.substr(head)), ".", "%2E");
  const auto url = boost::urls::parse_absolute_uri(wrapped);
  if (!url)
    return malformed_url("the URL has no scheme, an invalid host, or a port that is not a number from 1 to 65535");
  Endpoint endpoint{.scheme = strings::lower(url->scheme()),
                    .authority = strings::lower(unwrap(url->encoded_host())),
                    .path = unwrap(url->encoded_path())};
  if (endpoint.scheme != "http" && endpoint.scheme != "https") return malformed_url("the scheme is not http or https");
  if (url->has_userinfo()) return malformed_url("the URL has a user name");
  if (endpoint.authority.empty()) return malformed_url("the URL has no host");
  // Boost.URL 1.81 refuses an IPv6 address with a zone (RFC 6874), and 1.83 accepts it.
  const bool is_ipv6 = url->host_type() == boost::urls::host_type::ipv6 && !text.substr(0, head).contains('%');
  const bool is_name = head == 0 && wrap(endpoint.authority) == endpoint.authority;
  if (!is_ipv6 && !is_name) {
    return malformed_url("the host is neither a name nor an IP address");
  }
  // Boost.URL may read what follows a port or an IPv6 address as the path, even without a slash.
  if (!endpoint.path.empty() && !endpoint.path.starts_with('/')) return malformed_url(bad_port);
  if (url->has_port()) {
    const std::string_view digits = url->port();
    const auto port = strings::parse_number<std::uint16_t>(digits).value_or(0);
    if (port == 0) return malformed_url(bad_port);
    if (port != (endpoint.is_https() ? 443 : 80)) endpoint.authority.append(":").append(digits);
  }
  return AbsoluteUrl{.endpoint = std::move(endpoint), .query = query_of(*url)};
}

}  // namespace

std::string Endpoint::host() const {
  return authority.substr(0, authority.find(':', authority.starts_with('[') ? authority.find(']') : 0));
}

std::string Endpoint::address() const {
  return authority != host() ? authority : authority + (is_https() ? ":443" : ":80");
}

Endpoint Url::server() const {
  return parse_endpoint(origin).value_or(Endpoint{});
}

Result<Endpoint> parse_endpoint(std::string_view text, std::string_view default_scheme) {
  if (std::ranges::any_of(text, [](unsigned char c) { return c <= ' ' || c >= 0x7F; }) ||
      text.find_first_of("@?#") != std::string_view::npos) {
    return malformed_url("the URL contains a space, a user name, a query or a character outside ASCII");
  }
  const std::string scheme = text.contains("://") ? "" : std::string(default_scheme) + "://";
  HANSA_TRY(AbsoluteUrl url, parse_absolute(scheme + std::string(text)));
  url.endpoint.path.resize(strings::trim_end(url.endpoint.path, "/").size());
  return std::move(url.endpoint);
}

Result<Url> parse_url(std::string_view text) {
  auto url = parse_absolute(escaped_without_fragment(text));
  if (!url) {
    return make_error(ErrorCode::invalid, text.contains("://")
                                              ? "the URL is not an http or https URL without a user name"
                                              : "the URL does not begin with https:// or http://");
  }
  std::string path = std::exchange(url->endpoint.path, "");
  return Url{
      .origin = url->endpoint.url(), .path = path.empty() ? "/" : std::move(path), .query = std::move(url->query)};
}

Result<Url> resolve_url(const Url& base, std::string_view reference) {
  if (reference.starts_with("//")) return parse_url((base.is_https() ? "https:" : "http:") + std::string(reference));
  const std::string wrapped = wrap(escaped_without_fragment(reference));
  if (const auto relative = boost::urls::parse_relative_ref(wrapped)) {
    // The origin stays outside the resolution, so that no path can change it.
    const std::string target = "http://host" + wrap(base.path + base.query);
    const auto start = boost::urls::parse_absolute_uri(target);
    boost::urls::url url;
    if (!start || !boost::urls::resolve(*start, *relative, url)) return malformed_url("the reference has no base");
    std::string path = unwrap(url.encoded_path());
    // Unlike RFC 3986, Boost.URL keeps the ".." segments that lead above the root.
    while (path.starts_with("/../")) path.erase(0, 3);
    return Url{.origin = base.origin, .path = path.empty() || path == "/.." ? "/" : path, .query = query_of(url)};
  }
  HANSA_TRY(Url url, parse_url(reference));
  if (base.is_https() && !url.is_https()) {
    return make_error(ErrorCode::invalid, "an https server must not refer to the unencrypted " + url.origin);
  }
  return url;
}

std::optional<std::string> redirect_location(const io::HttpAnswer& answer) {
  const int status = answer.status;
  const auto location = io::find_header(answer.headers, "Location");
  if (!location || !((status >= 301 && status <= 303) || status == 307 || status == 308)) return std::nullopt;
  return std::string(*location);
}

std::string encode_query(const Query& query) {
  std::string text;
  for (const auto& [name, value] : query) {
    strings::append_item(text, "&", http::percent_encode(name, "") + '=' + http::percent_encode(value, ""));
  }
  return text;
}

}  // namespace hansa::cloud
