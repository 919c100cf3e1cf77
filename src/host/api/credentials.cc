#include "host/api/credentials.h"

#include <algorithm>

#include "host/api/external_url.h"
#include "host/api/token.h"
#include "net/http/server/client_network.h"

namespace hansa::api {
namespace {

bool asks_only_to_pull(const http::Request& request) {
  const auto scopes = request.query.all("scope");
  return !scopes.empty() && std::ranges::all_of(scopes, [](std::string_view one) { return one.ends_with(":pull"); });
}

auth::Resource target_of(const http::Request& request, Need need, const oci::RepositoryName& repository) {
  using Kind = auth::Resource::Kind;
  if (!repository.text().empty()) {
    const auth::Action action = need == Need::push     ? auth::Action::create
                                : need == Need::remove ? auth::Action::remove
                                                       : auth::Action::read;
    return {.kind = Kind::repository, .repository = repository.text(), .action = action};
  }
  if (need == Need::metrics) return {.kind = Kind::metrics, .operational = true};
  if (need == Need::status || need == Need::admin || need == Need::full_admin) return {.operational = true};
  const auto& path = request.segments;
  if (request.path().ends_with(guessed_token_path) && asks_only_to_pull(request)) return {.kind = Kind::pull_token};
  if (path.size() != 2 || path[0] != "v2") return {};
  if (path[1].empty()) return {.kind = Kind::ping, .operational = true};
  return {.kind = path[1] == "_catalog" ? Kind::catalog : Kind::other};
}

// A page of another site can make the browser send cookies, but it cannot add the header of the web interface without
// a preflight, nor forge Sec-Fetch-Site. Without the header, only reads that the browser vouches for use the session,
// such as the cluster page.
bool may_use_cookies(const http::Request& request, const Cors& cors, bool from_ui) {
  if (is_from_other_origin(cors, request)) return false;
  return from_ui || (only_reads(request.method) && request.headers.get("Sec-Fetch-Site"));
}

}  // namespace

std::string all_cookies(const http::Request& request) {
  std::string cookies;
  for (const auto field : request.headers.all("Cookie")) cookies.append(cookies.empty() ? "" : "; ").append(field);
  return cookies;
}

auth::Credentials credentials_of(const http::Request& request, const Cors& cors, Need need,
                                 const oci::RepositoryName& repository) {
  auth::Credentials credentials;
  const auto fields = request.headers.all("Authorization");
  if (!fields.empty()) credentials.authorization = std::string(fields.front());
  credentials.several = fields.size() > 1;
  credentials.from_ui = request.headers.get("X-ZOT-API-CLIENT") == "zot-ui";
  if (request.headers.get("Cookie") && may_use_cookies(request, cors, credentials.from_ui)) {
    credentials.cookies = all_cookies(request);
  }
  credentials.certificate = request.connection.certificate;
  credentials.client = http::client_network(request.connection.client);
  credentials.target = target_of(request, need, repository);
  credentials.address = request.connection.client;
  credentials.user_agent = std::string(request.headers.get("User-Agent").value_or(""));
  credentials.tls = client_uses_tls(request);
  return credentials;
}

}  // namespace hansa::api
