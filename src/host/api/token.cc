#include "host/api/token.h"

#include <string>
#include <utility>
#include <vector>

#include "base/oci/clients.h"
#include "host/api/api.h"
#include "host/api/operations.h"

namespace hansa::api {
namespace {

io::Task<Result<http::Response>> issue_token(Call& call) {
  const auto requested = call.request.query.all(json_name(&requests::TokenScopes::scopes));
  std::vector<std::string> scopes = token_scopes(call, {requested.begin(), requested.end()});
  HANSA_CO_TRY(const auto issued, co_await call.services.authenticator.issue_token(call.caller, std::move(scopes)));
  co_return token_response(issued);
}

}  // namespace

auth::TokenService token_service_at(std::string realm, std::string service,
                                    const std::vector<std::string>& external_urls) {
  auth::TokenService found{.realm = std::move(realm), .service = std::move(service)};
  for (const std::string& url : external_urls) {
    for (const std::string_view path : {token_path, std::string_view("/zot/auth/token")}) {
      if (found.realm == url + std::string(path)) found.own_path = path;
    }
  }
  return found;
}

std::vector<std::string> token_scopes(const Call& call, std::vector<std::string> requested) {
  // A library may name itself only in client_id, and leave the User-Agent to its HTTP client.
  const auto is_widened = [](std::string_view name) {
    return oci::has_quirk(name, oci::ClientQuirk::keeps_first_token);
  };
  const std::string_view client_id = call.request.query.get("client_id").value_or("");
  if (!is_widened(call.credentials.user_agent) && !is_widened(client_id)) return requested;
  for (std::string& scope : requested) {
    if (scope.ends_with(":pull") || scope.ends_with(":push")) scope += ",pull,push";
  }
  return requested;
}

http::Response token_response(const auth::IssuedToken& issued) {
  http::Response response;
  response.headers.add("Content-Type", "application/json");
  // Without issued_at, the client measures the lifetime on its own clock.
  response.body = R"({"token":")" + issued.token + R"(","access_token":")" + issued.token + R"(","expires_in":)" +
                  std::to_string(issued.expires_in.count()) + "}";
  return response;
}

Route token_route(std::string_view path) {
  return {.method = operations::issue_token.method,
          .pattern = std::string(path),
          .need = operations::issue_token.need,
          .modes = operations::issue_token.modes,
          .caching = Caching::never,
          .handler = issue_token};
}

}  // namespace hansa::api
