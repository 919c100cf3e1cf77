// Applies http.externalUrl, the URL at which clients reach this server: http(s)://host[:port][/prefix], without a final
// slash. The configuration ensures that the prefix needs no escaping in a URL or in HTML.
//
// Handlers know nothing of the prefix. They match and return paths such as "/v2/", and the functions here translate.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "net/http/protocol/message.h"

namespace hansa::api {

// Returns "http(s)://host[:port]", or an empty string if `url` is empty.
std::string_view origin_of(std::string_view url);

// Returns the path of `url`, such as "/registry", or an empty string if it has none.
std::string_view prefix_of(std::string_view url);

// Removes `prefix` from the start of a path's segments, if it is there. The prefix alone becomes the path "/".
void strip_prefix(std::string_view prefix, std::vector<std::string>& segments);

// Puts `prefix` before the paths in the Location and Link headers. Absolute URLs stay as they are.
void add_prefix(std::string_view prefix, http::Response& response);

// Returns whether the client used TLS, either to this server or, according to X-Forwarded-Proto, to a proxy.
bool client_uses_tls(const http::Request& request);

}  // namespace hansa::api
