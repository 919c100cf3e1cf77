// The URLs that the responses of another server refer to. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/io/http_client.h"
#include "base/result.h"

namespace hansa::cloud {

// Messages may show the origin and the path. They must not show the query, which may contain a signature.
struct Url {
  std::string origin;  // "scheme://host[:port]", in lower case and without the default port.
  std::string path;    // Starts with '/'.
  std::string query;   // Empty, or starts with '?'.

  std::string text() const { return origin + path + query; }
  bool is_https() const { return origin.starts_with("https:"); }
  bool operator==(const Url&) const = default;
};

// Resolves a reference (RFC 3986, section 5.2). Fails with ErrorCode::invalid if the result is not an http or https
// URL, has a user name, or leads from https to http.
Result<Url> resolve_url(const Url& base, std::string_view reference);

// Parses an absolute URL. Fails like resolve_url().
Result<Url> parse_url(std::string_view text);

// Returns the target of a redirect, or nullopt for any other response.
std::optional<std::string> redirect_location(const io::HttpAnswer& answer);

}  // namespace hansa::cloud
