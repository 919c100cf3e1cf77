// Decides where a browser may be sent after a login, so that the registry is not an open redirector.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace hansa::openid {

inline constexpr std::size_t max_return_url_bytes = 1024;

// Returns "scheme://host[:port]" of an absolute http or https URL, in lower case and without a default port. Returns
// nullopt for any other text, and for a URL with a user name.
std::optional<std::string> canonical_origin(std::string_view url);

// Returns `requested` if it is empty, a path on this server, or a URL whose canonical origin is among `origins`.
// Returns "/" otherwise. The result is printable ASCII.
std::string safe_return_url(std::string_view requested, const std::vector<std::string>& origins);

}  // namespace hansa::openid
