// The URLs of cloud services. To escape a path, use http::percent_encode(path, "/").
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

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
  bool operator==(const Endpoint&) const = default;
};

// Parses "[scheme://]host[:port][/path]". Fails with ErrorCode::invalid. The message does not repeat `text`, which
// could contain a password.
Result<Endpoint> parse_endpoint(std::string_view text, std::string_view default_scheme = "https");

// Names and values that are not yet escaped.
using Query = std::vector<std::pair<std::string, std::string>>;

// Returns "a=1&b=2" in the given order, escaping all but the unreserved characters of RFC 3986. The result is also a
// valid application/x-www-form-urlencoded body.
std::string encode_query(const Query& query);

}  // namespace hansa::cloud
