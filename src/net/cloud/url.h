// Parses and resolves http and https URLs (RFC 3986). Pure functions. To escape a path, use
// http::percent_encode(path, "/").
//
// Every function refuses a user name, a host with an escape or an IPv6 zone, and a port outside 1 to 65535. It fails
// with ErrorCode::invalid and a message that does not repeat the URL, which could contain a password.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/io/http_client.h"
#include "base/result.h"

namespace hansa::cloud {

// The base URL of a service.
struct Endpoint {
  std::string scheme;     // "http" or "https".
  std::string authority;  // The value of the Host header: in lower case, and without the scheme's default port.
  std::string path;       // Empty, or starts with '/'. It does not end with '/'.

  std::string url() const { return scheme + "://" + authority + path; }
  // Returns the authority without its port. An IPv6 address keeps its brackets.
  std::string host() const;
  // Returns "host:port", with the scheme's default port written out.
  std::string address() const;
  bool is_https() const { return scheme == "https"; }
  bool operator==(const Endpoint&) const = default;
};

// Parses "[scheme://]host[:port][/path]". If `default_scheme` is empty, the text must have a scheme.
Result<Endpoint> parse_endpoint(std::string_view text, std::string_view default_scheme = "https");

// The URL of a request. Messages may show the origin and the path. They must not show the query, which may contain a
// signature.
struct Url {
  std::string origin;  // "scheme://host[:port]", in lower case and without the default port.
  std::string path;    // Starts with '/'.
  std::string query;   // Empty, or starts with '?'.

  std::string text() const { return origin + path + query; }
  // Returns the parts of the origin.
  Endpoint server() const;
  bool is_https() const { return origin.starts_with("https:"); }
  bool operator==(const Url&) const = default;
};

// Parses an absolute URL and drops its fragment. It escapes the characters that no URL may contain, such as a space.
// The rest of the path and the query stays as it is, because a signature may cover it.
Result<Url> parse_url(std::string_view text);

// Resolves a reference (RFC 3986, section 5.2). One that names a server is read like parse_url(). Also fails if the
// reference leads from https to http.
Result<Url> resolve_url(const Url& base, std::string_view reference);

// Returns the target of a redirect, or nullopt for any other response.
std::optional<std::string> redirect_location(const io::HttpAnswer& answer);

// Names and values that are not yet escaped.
using Query = std::vector<std::pair<std::string, std::string>>;

// Returns "a=1&b=2" in the given order, escaping all but the unreserved characters of RFC 3986. The result is also a
// valid application/x-www-form-urlencoded body.
std::string encode_query(const Query& query);

}  // namespace hansa::cloud
