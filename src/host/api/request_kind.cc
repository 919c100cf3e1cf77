#include "host/api/request_kind.h"

#include <algorithm>
#include <initializer_list>

#include "host/api/token.h"

namespace hansa::api {

bool is_probe_path(std::string_view path) {
  return (path.ends_with("/livez") || path.ends_with("/readyz") || path.ends_with("/startupz")) &&
         !path.contains("/v2/");
}

std::optional<metrics::Operation> operation_of(const Route& route) {
  using metrics::Operation;
  const std::string_view pattern = route.pattern;
  const auto is_one_of = [pattern](std::initializer_list<std::string_view> patterns) {
    return std::ranges::find(patterns, pattern) != patterns.end();
  };
  if (route.need == Need::metrics || is_probe_path(pattern)) return std::nullopt;
  if (pattern.starts_with("/v2/{name}/blobs/uploads/")) return Operation::blob_push;
  if (is_one_of({"/v2/{name}/manifests/{reference}", "/v2/{name}/blobs/{digest}"})) {
    if (route.method == http::Method::del) return Operation::remove;
    if (route.method == http::Method::put) return Operation::manifest_push;
    return pattern.ends_with("{digest}") ? Operation::blob_pull : Operation::manifest_pull;
  }
  if (is_one_of({"/v2/_catalog", "/v2/{name}/tags/list", "/v2/{name}/referrers/{digest}"})) return Operation::list;
  if (is_one_of({"/v2/", token_path, guessed_token_path})) return Operation::login;
  if (pattern.starts_with("/zot/auth/")) return route.need == Need::nothing ? Operation::login : Operation::admin;
  if (pattern == "/v2/_zot/ext/search") return Operation::search;
  if (pattern.contains("/_hansa/") || pattern.starts_with("/v2/_zot/")) return Operation::admin;
  return pattern.starts_with("/v2/") ? Operation::other : Operation::ui;
}

}  // namespace hansa::api
