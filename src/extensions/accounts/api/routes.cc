#include "extensions/accounts/api/routes.h"

#include <optional>
#include <utility>

#include "base/json.h"
#include "extensions/accounts/answers.h"
#include "extensions/accounts/times.h"
#include "host/api/admin/route.h"
#include "host/api/body.h"
#include "host/api/credentials.h"
#include "registry/auth/stored_users.h"

namespace hansa::api {
namespace {

using accounts::CredentialKind;

constexpr std::uint64_t max_key_request_bytes = 8 * 1024;  // As in zot.
constexpr std::size_t default_admin_page = 100;

accounts::Actor actor_of(const Call& call) {
  return {.identity = call.caller.login.identity, .address = call.credentials.address};
}

std::string session_of(const Call& call) {
  const auth::Identity& caller = call.access.identity();
  return caller.method == auth::Method::session ? caller.credential : std::string();
}

// Reads a field that zot's clients send as null if it is empty.
template <class T>
T nullable_field(RequestFields& body, const char* name) {
  return body.value(name).is_null() ? T() : body.required<T>(name);
}

Result<accounts::KeyRequest> parse_key_request(RequestFields& body) {
  accounts::KeyRequest request;
  request.label = nullable_field<std::string>(body, "label");
  request.scopes = nullable_field<std::vector<std::string>>(body, "scopes");
  if (const auto expiration = nullable_field<std::string>(body, "expirationDate"); !expiration.empty()) {
    const auto expires_ms = accounts::parse_time(expiration);
    if (!expires_ms) body.refuse("expirationDate", "must be an RFC 3339 time, such as 2030-01-31T00:00:00Z");
    request.expires_ms = expires_ms.value_or(0);
  }
  HANSA_RETURN_IF_ERROR(body.finish());
  return request;
}

io::Task<Result<http::Response>> log_out(AccountRoutes ports, Call& call) {
  // As in zot, the header of the web interface is not needed. The API has already refused requests from other sites.
  nlohmann::json body = nlohmann::json::object();
  if (std::string id = session_id_in(all_cookies(call.request)); !id.empty()) {
    HANSA_CO_TRY(const std::string origin, co_await ports.browsers.end(call.credentials, std::move(id)));
    if (ports.end_session_url && origin.starts_with(accounts::openid_origin_prefix)) {
      const std::string url = co_await ports.end_session_url(origin.substr(accounts::openid_origin_prefix.size()),
                                                             call.credentials.external_url);
      if (!url.empty()) body["endSessionUrl"] = url;
    }
  }
  http::Response response = json_response(format_json(body));
  for (std::string& cookie : ports.browsers.removal(call.credentials)) {
    response.headers.add("Set-Cookie", std::move(cookie));
  }
  co_return response;
}

JsonAnswer create_key(AccountRoutes ports, AdminCall& call) {
  // An empty body is refused, because a script that has lost its scopes would get a key with all rights.
  if (call.text.empty()) co_return field_error(ErrorCode::invalid, "body", "must be a JSON object");
  HANSA_CO_TRY(accounts::KeyRequest request, parse_key_request(call.body));
  const auth::Admission& caller = call.caller;
  const auto checks = ports.checks();
  HANSA_CO_RETURN_IF_ERROR(co_await checks->check_before_new_key(caller.login));
  request.creator = caller.login.identity;
  request.subject = caller.login.subject;
  request.password_fingerprint = checks->ports().users.password_fingerprint(request.creator.user).value_or("");
  if (auth::is_stored_password(caller.login)) request.login_stamp = caller.login.password_fingerprint;
  request.user_agent = call.credentials.user_agent;
  co_return co_await ports.management.create_api_key(std::move(request), call.credentials.address);
}

template <CredentialKind kind>
JsonAnswer list_own(AccountRoutes ports, AdminCall& call) {
  return ports.management.list(kind, {.user = call.access.identity().user}, session_of(call));
}

template <CredentialKind kind>
JsonAnswer revoke_own(AccountRoutes ports, AdminCall& call) {
  call.query.require("id");
  accounts::Selection selection{.id = call.query.word("id"), .user = call.access.identity().user};
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  auto revoked = co_await ports.management.revoke(kind, std::move(selection), actor_of(call));
  // zot answers 200 for an unknown id.
  if (!revoked && revoked.error().code == ErrorCode::not_found) co_return json_of(answers::Revoked{.revoked = 0});
  co_return revoked;
}

template <CredentialKind kind>
JsonAnswer list_any(AccountRoutes ports, AdminCall& call) {
  accounts::ListQuery query{.user = call.query.word("user"),
                            .after = call.query.word("last"),
                            .limit = call.query.page_size(default_admin_page, accounts::max_page_size)};
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  co_return co_await ports.management.list(kind, std::move(query), session_of(call));
}

template <CredentialKind kind>
JsonAnswer revoke_any(AccountRoutes ports, AdminCall& call) {
  accounts::Selection selection{.id = call.query.word("id"), .user = call.query.word("user")};
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  co_return co_await ports.management.revoke(kind, std::move(selection), actor_of(call));
}

JsonAnswer list_signing_keys(AccountRoutes ports, AdminCall& /*call*/) {
  return ports.management.list_signing_keys();
}

JsonAnswer rotate_signing_key(AccountRoutes ports, AdminCall& call) {
  const bool revoke_old = call.query.flag("revoke");
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  co_return co_await ports.management.rotate_signing_key(revoke_old, actor_of(call));
}

JsonAnswer release_bound_name(AccountRoutes ports, AdminCall& call) {
  call.query.require("user");
  std::string user = call.query.word("user");
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  co_return co_await ports.management.release_name(std::move(user), actor_of(call));
}

JsonAnswer allow_anonymous(AccountRoutes ports, AdminCall& call) {
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  co_return co_await ports.management.allow_anonymous(actor_of(call));
}

}  // namespace

std::vector<Route> account_routes(AccountRoutes ports) {
  using http::Method;
  std::vector<Route> routes;
  routes.push_back({Method::post, "/zot/auth/logout", Need::nothing, catalog::modes::all, Caching::never,
                    std::bind_front(log_out, ports)});
  const auto add = [&](AdminRoute route, JsonAnswer (*handler)(AccountRoutes, AdminCall&)) {
    route.body_limit = max_key_request_bytes;
    route.own_account = route.need == Need::user;
    routes.push_back(json_route(std::move(route), std::bind_front(handler, ports)));
  };
  add({Method::get, "/zot/auth/sessions", Need::user, catalog::modes::serving}, list_own<CredentialKind::session>);
  add({Method::del, "/zot/auth/sessions", Need::user, catalog::modes::serving}, revoke_own<CredentialKind::session>);
  if (ports.api_keys) {
    add({Method::get, "/zot/auth/apikey", Need::user, catalog::modes::serving}, list_own<CredentialKind::api_key>);
    add({.method = Method::post,
         .pattern = "/zot/auth/apikey",
         .need = Need::user,
         .modes = catalog::modes::primary,
         .status = 201},
        create_key);
    add({Method::del, "/zot/auth/apikey", Need::user, catalog::modes::primary}, revoke_own<CredentialKind::api_key>);
  }
  add({Method::get, all_sessions_path, Need::admin, catalog::modes::all}, list_any<CredentialKind::session>);
  add({Method::del, all_sessions_path, Need::admin, catalog::modes::all}, revoke_any<CredentialKind::session>);
  add({Method::get, all_api_keys_path, Need::admin, catalog::modes::all}, list_any<CredentialKind::api_key>);
  add({Method::del, all_api_keys_path, Need::admin, catalog::modes::primary}, revoke_any<CredentialKind::api_key>);
  add({Method::get, signing_keys_path, Need::admin, catalog::modes::all}, list_signing_keys);
  add({Method::post, signing_keys_path, Need::admin, catalog::modes::all}, rotate_signing_key);
  add({Method::del, bound_names_path, Need::full_admin, catalog::modes::all}, release_bound_name);
  add({Method::post, allow_anonymous_path, Need::local, catalog::modes::all}, allow_anonymous);
  return routes;
}

}  // namespace hansa::api
