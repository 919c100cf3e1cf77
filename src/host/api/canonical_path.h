// Redirects other spellings of a route's path to the canonical one, as docker-registry and zot do.
//
// Such a request is never served directly. A proxy that applies rules to paths might read the spelling as another
// repository than this server does, and the redirect makes the request pass the proxy again.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "host/api/route.h"
#include "net/http/protocol/message.h"

namespace hansa::api {

// Returns false if the path has a repeated slash, an encoded slash, or a segment "." or "..".
bool is_clean_path(const std::vector<std::string>& segments);

// Returns true if the request gives {name} to one of Hansa's own routes as one segment with encoded slashes, as the
// clients that are generated from openapi.yaml do. Such a request is served. The rules of a proxy cannot confine those
// routes to repositories anyway, because most of them take the name in the query or the body.
bool has_encoded_name(const RouteTable::Match& match);

// Cleans the path, and adds or removes a final slash if necessary. Returns the encoded result without `prefix`, or
// nullopt if `table` has no such route for `method`.
std::optional<std::string> canonical_path(const RouteTable& table, std::string_view prefix, http::Method method,
                                          const std::vector<std::string>& segments);

// Treats the text after the first '&' of the path's last segment as part of the query. The Location of an upload at
// docker-registry always has a query, so some clients append "&digest=..." to every Location.
void move_appended_parameters(http::Request& request);

// Returns a redirect to `path` that keeps the request's method and query.
http::Response redirect_to_path(const http::Request& request, const std::string& path);

}  // namespace hansa::api
