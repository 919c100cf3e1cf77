#include "extensions/accounts/api/routes.h"

#include <optional>
#include <utility>

#include "base/json.h"
#include "extensions/accounts/api/operations.h"
#include "extensions/accounts/times.h"
#include "host/api/admin/serve.h"
#include "host/api/body.h"
#include "host/api/credentials.h"
#include "registry/auth/stored_users.h"

namespace hansa::api {
namespace {

using accounts::CredentialKind;

constexpr std::uint64_t max_key_request_bytes = 8 * 1024;  // As in zot.

accounts::Actor actor_of(const Call& call) {
  return {.identity = call.caller.login.identity, .address = call.credentials.address};
}

std::string session_of(const Call& call) {
  const auth::Identity& caller = call.access.identity();
  return caller.method == auth::Method::session ? caller.credential : std::string();
}

Result<accounts::KeyRequest> parse_key_request(requests::NewApiKey sent) {
  accounts::KeyRequest request{.creator = {}, .label = std::move(sent.label), .scopes = std::move(sent.scopes)};
  if (sent.expiration_date.empty()) return request;
  const auto expires_ms = accounts::parse_time(sent.expiration_date);
  if (!expires_ms) return invalid_field("expirationDate", "must be an RFC 3339 time, such as 2030-01-31T00:00:00Z");
  request.expires_ms = *expires_ms;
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

// Refuses an empty body and unknown fields, because a script that has lost its scopes would get a key with all rights.
Result<void> check_key_body(AdminCall& call) {
  if (call.text.empty()) return invalid_field("body", "must be a JSON object");
  call.decoding.ignores_unknown = false;
  return {};
}

Reply<answers::ApiKey> create_key(AccountRoutes ports, AdminCall& call, requests::NewApiKey sent) {
  HANSA_CO_TRY(accounts::KeyRequest request, parse_key_request(std::move(sent)));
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

Reply<answers::SessionPage> list_own_sessions(AccountRoutes ports, AdminCall& call) {
  return ports.management.list_sessions({.user = call.access.identity().user}, session_of(call));
}

Reply<answers::ApiKeyPage> list_own_keys(AccountRoutes ports, AdminCall& call) {
  return ports.management.list_api_keys({.user = call.access.identity().user});
}

template <CredentialKind kind>
Reply<answers::Revoked> revoke_own(AccountRoutes ports, AdminCall& call, requests::OwnCredential request) {
  accounts::Selection selection{.id = std::move(request.id), .user = call.access.identity().user};
  auto revoked = co_await ports.management.revoke(kind, std::move(selection), actor_of(call));
  // zot answers 200 for an unknown id.
  if (!revoked && revoked.error().code == ErrorCode::not_found) co_return answers::Revoked{.revoked = 0};
  co_return revoked;
}

Reply<answers::SessionPage> list_any_sessions(AccountRoutes ports, AdminCall& call,
                                              const requests::CredentialPage& page) {
  return ports.management.list_sessions({.user = page.user, .after = page.last, .limit = page.size}, session_of(call));
}

Reply<answers::ApiKeyPage> list_any_keys(AccountRoutes ports, AdminCall&, const requests::CredentialPage& page) {
  return ports.management.list_api_keys({.user = page.user, .after = page.last, .limit = page.size});
}

template <CredentialKind kind>
Reply<answers::Revoked> revoke_any(AccountRoutes ports, AdminCall& call, accounts::Selection selection) {
  return ports.management.revoke(kind, std::move(selection), actor_of(call));
}

Reply<answers::SigningKeyList> list_signing_keys(AccountRoutes ports, AdminCall&) {
  return ports.management.list_signing_keys();
}

Reply<answers::SigningKeyList> rotate_signing_key(AccountRoutes ports, AdminCall& call,
                                                  requests::SigningKeyRotation request) {
  return ports.management.rotate_signing_key(request.revoke_old, actor_of(call));
}

Reply<answers::ReleasedName> release_bound_name(AccountRoutes ports, AdminCall& call, requests::NameRelease request) {
  return ports.management.release_name(std::move(request.user), actor_of(call));
}

Reply<Nothing> allow_anonymous(AccountRoutes ports, AdminCall& call) {
  HANSA_CO_RETURN_IF_ERROR(co_await ports.management.allow_anonymous(actor_of(call)));
  co_return Nothing{};
}

}  // namespace

std::vector<Route> account_routes(AccountRoutes ports) {
  std::vector<Route> routes;
  routes.push_back({http::Method::post, "/zot/auth/logout", Need::nothing, catalog::modes::all, Caching::never,
                    std::bind_front(log_out, ports)});
  const auto add = [&](auto operation, auto handler, Guard guard = nullptr) {
    operation.body_limit = max_key_request_bytes;
    routes.push_back(serve(operation, std::bind_front(handler, ports), std::move(guard)));
  };
  add(operations::list_own_sessions, list_own_sessions);
  add(operations::revoke_own_session, revoke_own<CredentialKind::session>);
  if (ports.api_keys) {
    add(operations::list_own_api_keys, list_own_keys);
    auto creation = operations::create_api_key;
    creation.ignores_unknown = true;  // Only those of the query. See check_key_body().
    add(creation, create_key, check_key_body);
    add(operations::revoke_own_api_key, revoke_own<CredentialKind::api_key>);
  }
  add(operations::list_all_sessions, list_any_sessions);
  add(operations::revoke_sessions, revoke_any<CredentialKind::session>);
  add(operations::list_all_api_keys, list_any_keys);
  add(operations::revoke_api_keys, revoke_any<CredentialKind::api_key>);
  add(operations::list_signing_keys, list_signing_keys);
  add(operations::rotate_signing_key, rotate_signing_key);
  add(operations::release_name, release_bound_name);
  add(operations::allow_anonymous, allow_anonymous);
  return routes;
}

}  // namespace hansa::api
