#include "extensions/search/api/routes.h"

#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <utility>

#include "extensions/search/api/endpoint.h"
#include "extensions/search/api/preferences.h"
#include "extensions/search/graphql/limits.h"
#include "host/api/body.h"

namespace hansa::api::search {
namespace {

constexpr std::string_view search_path = "/v2/_zot/ext/search";
constexpr std::string_view userprefs_path = "/v2/_zot/ext/userprefs";
constexpr std::string_view mgmt_path = "/v2/_zot/ext/mgmt";

// The format is that of the distribution specification (extensions/_oci.md). zli looks for the name and the path.
std::string discovery_json(const Ports& ports) {
  std::vector<std::string_view> endpoints(ports.other_endpoints.begin(), ports.other_endpoints.end());
  if (ports.search != nullptr) {
    endpoints.push_back(search_path);
    if (ports.preferences != nullptr) endpoints.push_back(userprefs_path);
    endpoints.push_back(mgmt_path);
  }
  auto extensions = nlohmann::json::array();
  if (!endpoints.empty()) {
    extensions.push_back({{"name", "_zot"},
                          {"url", "https://github.com/project-zot/zot/blob/v2.1.23/pkg/extensions/_zot.md"},
                          {"description", "Hansa's implementation of zot's extensions"},
                          {"endpoints", endpoints}});
  }
  return nlohmann::json{{"extensions", extensions}}.dump();
}

io::Task<Result<http::Response>> send_json(std::string json) {
  http::Response response = json_response(std::move(json));
  response.headers.add("X-Content-Type-Options", "nosniff");
  co_return response;
}

}  // namespace

std::vector<Route> routes(Ports ports) {
  using enum http::Method;
  std::vector<Route> all;
  all.push_back({.method = get,
                 .pattern = "/v2/_oci/ext/discover",
                 .need = Need::identity,
                 .handler = [json = discovery_json(ports)](Call&) { return send_json(json); }});
  if (ports.search == nullptr) return all;
  const auto endpoint = std::make_shared<Endpoint>(*ports.search, ports.verifier);
  for (const http::Method method : {get, post}) {
    all.push_back({.method = method,
                   .pattern = std::string(search_path),
                   .need = Need::identity,
                   .handler = [endpoint](Call& call) { return endpoint->handle(call); },
                   .body_limit = graphql::max_request_bytes,
                   .audited = false});
  }
  all.push_back({.method = get,
                 .pattern = std::string(mgmt_path),
                 .need = Need::nothing,
                 .handler = [info = ports.server_info](Call&) { return send_json(mgmt_json(info())); }});
  if (ports.preferences == nullptr) return all;
  all.push_back(
      {.method = put, .pattern = std::string(userprefs_path), .need = Need::user, .handler = [ports](Call& call) {
         return toggle_mark(call, *ports.search, *ports.preferences);
       }});
  return all;
}

}  // namespace hansa::api::search
