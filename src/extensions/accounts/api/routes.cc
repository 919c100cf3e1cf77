#include "extensions/accounts/api/routes.h"

#include <nlohmann/json.hpp>
#include <string_view>
#include <utility>

#include "base/json.h"
#include "extensions/accounts/times.h"
#include "host/api/api.h"
#include "host/api/body.h"
#include "host/api/credentials.h"
#include "registry/auth/stored_users.h"

#include "base/strings.h"

namespace hansa::api {
namespace {

using accounts::CredentialKind;
using Answer = io::Task<Result<http::Response>>;

constexpr std::uint64_t max_key_request_bytes = 8 * 1024;  // As in zot.
constexpr std::size_t default_admin_page = 100;

Error bad_request(std::string message) {
  return make_error(ErrorCode::invalid, Subject::request, std::move(message));
}

Result<http::Response> private_json(Result<std::string> body, int status = 200) {
  HANSA_TRY(std::string text, std::move(body));
  http::Response response = json_response(std::move(text));
  response.status = status;
  response.headers.add("Cache-Control", "no-store");
  return response;
}

accounts::Actor actor_of(const Call& call) {
  return {.identity = call.caller.login.identity, .address = call.credentials.address};
}

std::string session_of(const Call& call) {
  const auth::Identity& caller = call.access.identity();
  return caller.method == auth::Method::session ? caller.credential : std::string();
}

// Returns an empty string if the parameter is absent. An empty value must not pass for "all".
Result<std::string> single_parameter(const Call& call, const std::string& name) {
  const auto values = call.request.query.all(name);
  if (values.empty()) return std::string();
  if (values.size() > 1 || values[0].empty()) return bad_request("the parameter " + name + " needs exactly one value");
  return std::string(values[0]);
}

Result<accounts::KeyRequest> parse_key_request(const std::string& body) {
  accounts::KeyRequest request;
  std::string expiration;
  try {
    const auto json = parse_json(body).get<nlohmann::json::object_t>();
    for (const auto& [name, value] : json) {
      if (value.is_null()) continue;
      if (name == "label") {
        value.get_to(request.label);
      } else if (name == "scopes") {
        value.get_to(request.scopes);
      } else if (name == "expirationDate") {
        value.get_to(expiration);
      } else {  // A misspelled restriction would yield a key with all rights.
        return bad_request("unknown field \"" + name + "\"; the fields are label, scopes and expirationDate");
      }
    }
  } catch (const nlohmann::json::exception&) {
    return bad_request(R"(the body must have the form {"label": "...", "scopes": ["..."], "expirationDate": "..."})");
  }
  if (expiration.empty()) return request;
  const auto expires_ms = accounts::parse_time(expiration);
  if (!expires_ms) return bad_request("expirationDate must be an RFC 3339 time, such as 2030-01-31T00:00:00Z");
  request.expires_ms = *expires_ms;
  return request;
}

Answer log_out(AccountRoutes ports, Call& call) {
  // As in zot, the header of the web interface is not needed. The API has already refused requests from other sites.
  nlohmann::json body = nlohmann::json::object();
  if (std::string id = session_id_in(all_cookies(call.request)); !id.empty()) {
    HANSA_CO_TRY(const std::string origin, co_await ports.browsers.end(call.credentials, std::move(id)));
    if (ports.end_session_url && origin.starts_with(accounts::openid_origin_prefix)) {
      const std::string url = co_await ports.end_session_url(origin.substr(accounts::openid_origin_prefix.size()));
      if (!url.empty()) body["endSessionUrl"] = url;
    }
  }
  HANSA_CO_TRY(http::Response response, private_json(body.dump()));
  for (std::string& cookie : ports.browsers.removal(call.credentials)) {
    response.headers.add("Set-Cookie", std::move(cookie));
  }
  co_return response;
}

Answer create_key(AccountRoutes ports, Call& call) {
  BodyMemory::Reservation memory(*call.services.bodies, call.credentials.client);
  HANSA_CO_TRY(const std::string body,
               co_await read_body(call.request, max_key_request_bytes, Subject::request, memory));
  HANSA_CO_TRY(accounts::KeyRequest request, parse_key_request(body));
  // The client decides when the body arrives, and a key would outlast a change of the password in the meantime.
  HANSA_CO_TRY(const auth::Admission caller, co_await call.services.authenticator.authenticate(call.credentials));
  if (!caller.privileges.account) co_return auth::unauthenticated_error("the login has ended");
  const auto checks = ports.checks();
  HANSA_CO_RETURN_IF_ERROR(co_await checks->check_before_new_key(caller.login));
  request.creator = caller.login.identity;
  request.subject = caller.login.subject;
  request.password_fingerprint = checks->ports().users.password_fingerprint(request.creator.user).value_or("");
  if (auth::is_stored_password(caller.login)) request.login_stamp = caller.login.password_fingerprint;
  request.user_agent = call.credentials.user_agent;
  co_return private_json(co_await ports.management.create_api_key(std::move(request), call.credentials.address), 201);
}

template <CredentialKind kind>
Answer list_own(AccountRoutes ports, Call& call) {
  accounts::ListQuery query{.user = call.access.identity().user};
  co_return private_json(co_await ports.management.list(kind, std::move(query), session_of(call)));
}

template <CredentialKind kind>
Answer revoke_own(AccountRoutes ports, Call& call) {
  accounts::Selection selection;
  selection.user = call.access.identity().user;
  HANSA_CO_TRY(selection.id, single_parameter(call, "id"));
  if (selection.id.empty()) co_return bad_request("the parameter id is missing");
  auto revoked = co_await ports.management.revoke(kind, std::move(selection), actor_of(call));
  // zot answers 200 for an unknown id.
  if (!revoked && revoked.error().code == ErrorCode::not_found) revoked = std::string(R"({"revoked":0})");
  co_return private_json(std::move(revoked));
}

template <CredentialKind kind>
Answer list_any(AccountRoutes ports, Call& call) {
  accounts::ListQuery query{.after = std::string(call.request.query.get("last").value_or("")),
                            .limit = default_admin_page};
  HANSA_CO_TRY(query.user, single_parameter(call, "user"));
  if (const auto count = call.request.query.get("n")) {
    query.limit = strings::parse_number<decltype(query.limit)>(*count).value_or(0);
    if (query.limit == 0) {
      co_return bad_request("the parameter n must be a positive number");
    }
  }
  co_return private_json(co_await ports.management.list(kind, std::move(query), session_of(call)));
}

template <CredentialKind kind>
Answer revoke_any(AccountRoutes ports, Call& call) {
  accounts::Selection selection;
  HANSA_CO_TRY(selection.id, single_parameter(call, "id"));
  HANSA_CO_TRY(selection.user, single_parameter(call, "user"));
  co_return private_json(co_await ports.management.revoke(kind, std::move(selection), actor_of(call)));
}

Answer list_signing_keys(AccountRoutes ports, Call& /*call*/) {
  co_return private_json(co_await ports.management.list_signing_keys());
}

Answer rotate_signing_key(AccountRoutes ports, Call& call) {
  const std::string_view revoke = call.request.query.get("revoke").value_or("false");
  if (revoke != "true" && revoke != "false") co_return bad_request("the parameter revoke must be true or false");
  co_return private_json(co_await ports.management.rotate_signing_key(revoke == "true", actor_of(call)));
}

}  // namespace

std::vector<Route> account_routes(AccountRoutes ports) {
  using http::Method;
  std::vector<Route> routes;
  const auto add = [&](Method method, std::string pattern, Need need, Answer (*handler)(AccountRoutes, Call&)) {
    routes.push_back({.method = method,
                      .pattern = std::move(pattern),
                      .need = need,
                      .handler = [ports, handler](Call& call) { return handler(ports, call); },
                      .body_limit = max_key_request_bytes});
  };
  add(Method::post, "/zot/auth/logout", Need::nothing, log_out);
  add(Method::get, "/zot/auth/sessions", Need::user, list_own<CredentialKind::session>);
  add(Method::del, "/zot/auth/sessions", Need::user, revoke_own<CredentialKind::session>);
  if (ports.api_keys) {
    add(Method::get, "/zot/auth/apikey", Need::user, list_own<CredentialKind::api_key>);
    add(Method::post, "/zot/auth/apikey", Need::user, create_key);
    add(Method::del, "/zot/auth/apikey", Need::user, revoke_own<CredentialKind::api_key>);
  }
  add(Method::get, "/v2/_hansa/admin/sessions", Need::admin, list_any<CredentialKind::session>);
  add(Method::del, "/v2/_hansa/admin/sessions", Need::admin, revoke_any<CredentialKind::session>);
  add(Method::get, "/v2/_hansa/admin/apikeys", Need::admin, list_any<CredentialKind::api_key>);
  add(Method::del, "/v2/_hansa/admin/apikeys", Need::admin, revoke_any<CredentialKind::api_key>);
  add(Method::get, "/v2/_hansa/admin/signing-keys", Need::admin, list_signing_keys);
  add(Method::post, "/v2/_hansa/admin/signing-keys", Need::admin, rotate_signing_key);
  return routes;
}

}  // namespace hansa::api
