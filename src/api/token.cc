#include "api/token.h"

#include "api/api.h"
#include "api/external_url.h"
#include "auth/token.h"

namespace hansa::api {
namespace {

constexpr std::string_view token_path = "/v2/_hansa/token";

io::Task<Result<http::Response>> issue_token(Call& call) {
  const auto login = call.request.headers.get("Authorization").value_or("");
  HANSA_CO_TRY(const std::string token, call.services.authenticator.token(login));
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(auth::token_lifetime).count();
  http::Response response;
  response.headers.add("Content-Type", "application/json");
  response.headers.add("Cache-Control", "no-store");
  // Without issued_at, the client measures the lifetime on its own clock. The token is base64 and needs no escaping.
  response.body =
      R"({"token":")" + token + R"(","access_token":")" + token + R"(","expires_in":)" + std::to_string(seconds) + "}";
  co_return response;
}

}  // namespace

std::string token_challenge(const std::string& external_url, bool refused) {
  if (external_url.empty()) return "";
  const std::string_view origin = origin_of(external_url);
  return "Bearer realm=\"" + external_url + std::string(token_path) + "\",service=\"" +
         std::string(origin.substr(origin.find("//") + 2)) + "\"" + (refused ? ",error=\"invalid_token\"" : "");
}

Route token_route() {
  return {.pattern = std::string(token_path), .need = Need::identity, .handler = issue_token};
}

}  // namespace hansa::api
