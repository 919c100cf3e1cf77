#include "extensions/search/api/routes.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <nlohmann/json.hpp>
#include <string_view>
#include <utility>

#include "base/json.h"
#include "extensions/search/api/endpoint.h"
#include "extensions/search/api/finding_routes.h"
#include "extensions/search/graphql/limits.h"
#include "host/api/body.h"

namespace hansa::api::search {
namespace {

Json logins_json(const ServerInfo::Logins& logins, const std::string& external_url) {
  auto json = Json::object();
  if (logins.passwords) json["htpasswd"] = Json::object();
  if (logins.api_keys) json["apikey"] = true;
  if (logins.bearer)
    json["bearer"] = {{"realm", logins.bearer->realm_at(external_url)}, {"service", logins.bearer->service}};
  for (const auto& [key, name] : logins.openid_providers) {
    Json& provider = json["openid"]["providers"][key] = Json::object();
    if (!name.empty()) provider["name"] = name;
  }
  if (logins.anonymous_access) json["allowAnonymousAccess"] = true;
  return json;
}

// PUT /v2/_zot/ext/userprefs?action=toggleStar|toggleBookmark&repo=NAME

// Sets or removes the caller's mark. A repository that the caller may not read gets the same 404 as a missing one.
io::Task<Result<http::Response>> toggle_mark(Call& call, hansa::search::Search& search,
                                             accounts::Preferences& preferences) {
  const auto action = call.request.query.get("action");
  const auto name = call.request.query.get("repo");
  if ((action != "toggleStar" && action != "toggleBookmark") || !name) {
    co_return make_error(ErrorCode::invalid, Subject::request,
                         "send the parameters action, which is toggleStar or toggleBookmark, and repo");
  }
  const auto mark = action == "toggleStar" ? accounts::Mark::star : accounts::Mark::bookmark;
  const Error unknown = make_error(ErrorCode::not_found, Subject::repository, "no such repository");
  const auto repository = oci::RepositoryName::parse(*name);
  if (!repository) co_return unknown;

  const std::string& user = call.access.identity().user;
  HANSA_CO_TRY(const auto session, co_await search.open(call.access));
  HANSA_CO_TRY(const accounts::Marks marks, preferences.marks_of(user));
  // A user has a limited number of marks, so one must be removable after its repository is gone or hidden.
  if (!std::ranges::binary_search(mark == accounts::Mark::star ? marks.stars : marks.bookmarks, repository->text())) {
    const auto found = co_await session->repository(repository->text(), {.newest_image = false});
    if (!found) {
      const ErrorCode code = found.error().code;
      co_return code == ErrorCode::denied || code == ErrorCode::not_found ? unknown : found.error();
    }
  }
  HANSA_CO_RETURN_IF_ERROR(co_await preferences.toggle(user, mark, *repository));
  co_return http::Response{};
}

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

std::string mgmt_json(const ServerInfo& info, const std::string& external_url) {
  std::string binary_type;
  for (const std::string& extension : info.extensions) binary_type += '-' + extension;
  Json json{{"distSpecVersion", info.spec_version},
            {"commit", ""},
            {"releaseTag", 'v' + info.version},
            {"binaryType", binary_type},
            {"http", Json::object()}};
  if (info.logins) json["http"]["auth"] = logins_json(*info.logins, external_url);
  return format_json(json);
}

std::vector<Route> routes(Ports ports) {
  using enum http::Method;
  std::vector<Route> all;
  all.push_back({.method = get,
                 .pattern = "/v2/_oci/ext/discover",
                 .need = Need::identity,
                 .modes = catalog::modes::serving,
                 .caching = Caching::never,
                 .handler = [json = discovery_json(ports)](Call&) { return send_json(json); }});
  if (ports.search == nullptr) return all;
  const auto endpoint = std::make_shared<Endpoint>(*ports.search, ports.verifier);
  for (const http::Method method : {get, post}) {
    all.push_back({.method = method,
                   .pattern = std::string(search_path),
                   .need = Need::identity,
                   .modes = catalog::modes::serving,
                   .caching = Caching::never,
                   .handler = [endpoint](Call& call) { return endpoint->handle(call); },
                   .body_limit = graphql::max_request_bytes,
                   .audited = false});
  }
  all.push_back({.method = get,
                 .pattern = std::string(mgmt_path),
                 .need = Need::nothing,
                 .modes = catalog::modes::all,
                 .caching = Caching::never,
                 .handler = [info = ports.server_info](Call& call) {
                   return send_json(mgmt_json(info(), call.credentials.external_url));
                 }});
  if (ports.search->has_scans()) std::ranges::move(finding_routes(*ports.search, endpoint), std::back_inserter(all));
  if (ports.preferences == nullptr) return all;
  all.push_back({.method = put,
                 .pattern = std::string(userprefs_path),
                 .need = Need::user,
                 .modes = catalog::modes::serving,
                 .caching = Caching::never,
                 .handler = [ports](Call& call) { return toggle_mark(call, *ports.search, *ports.preferences); }});
  return all;
}

}  // namespace hansa::api::search
