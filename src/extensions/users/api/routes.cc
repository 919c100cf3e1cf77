#include "extensions/users/api/routes.h"

#include <string>
#include <utility>

#include "base/crypto/base64.h"
#include "base/strings.h"
#include "host/api/api.h"
#include "host/api/body.h"
#include "host/api/caller.h"
#include "registry/auth/stored_users.h"

namespace hansa::users {
namespace {

using Answer = io::Task<Result<http::Response>>;

Result<http::Response> respond(Result<Json> body, int status = 200) {
  HANSA_TRY(const Json json, std::move(body));
  http::Response response = api::json_response(format_json(json));
  response.status = status;
  response.headers.add("Cache-Control", "no-store");
  return response;
}

accounts::Actor actor_of(const api::Call& call) {
  return {.identity = call.caller.login.identity, .address = call.credentials.address};
}

// Only an administrator whose login has no scopes may change users. A key with the scope "admin" could otherwise create
// a user who has the rights that its scopes withhold.
Result<void> check_may_change(const auth::Admission& caller) {
  // A certificate or a workload's token may not, because it expires and could obtain a password that does not.
  const auth::Method method = caller.login.identity.method;
  const bool expires = method == auth::Method::certificate || method == auth::Method::workload;
  if (caller.privileges.admin && caller.privileges.account && !expires) return {};
  return make_error(ErrorCode::denied, Subject::request,
                    "only an administrator with a password, a session or an API key without scopes may change users");
}

io::Task<Result<Json>> read_json_body(api::Call& call) {
  api::BodyMemory::Reservation memory(*call.services.bodies, call.credentials.client);
  HANSA_CO_TRY(const std::string body,
               co_await api::read_body(call.request, max_request_bytes, Subject::request, memory));
  co_return parse_json(body);
}

io::Task<Result<Json>> read_administrator_body(api::Call& call) {
  HANSA_CO_RETURN_IF_ERROR(check_may_change(call.caller));
  HANSA_CO_TRY(Json body, co_await read_json_body(call));
  HANSA_CO_RETURN_IF_ERROR(co_await api::renew_caller(call));
  HANSA_CO_RETURN_IF_ERROR(check_may_change(call.caller));
  co_return body;
}

Result<std::string> name_in_path(const api::Call& call) {
  if (!is_user_name(call.parameter)) return no_such_user(call.parameter);
  return call.parameter;
}

Answer list_users(Management& management, api::Call& call) {
  const auto& parameters = call.request.query;
  PageQuery query{.prefix = std::string(parameters.get("prefix").value_or("")),
                  .after = std::string(parameters.get("last").value_or(""))};
  if (const auto count = parameters.get("n")) query.limit = strings::parse_number<std::size_t>(*count).value_or(0);
  if (query.limit == 0) co_return field_error(ErrorCode::invalid, "n", "must be a positive number");
  co_return respond(co_await management.list(std::move(query)));
}

Answer get_user(Management& management, api::Call& call) {
  HANSA_CO_TRY(std::string name, name_in_path(call));
  co_return respond(co_await management.get(std::move(name)));
}

Answer create_user(Management& management, api::Call& call) {
  HANSA_CO_TRY(const Json body, co_await read_administrator_body(call));
  HANSA_CO_TRY(NewUser user, parse_new_user(body));
  co_return respond(co_await management.create(std::move(user), actor_of(call)), 201);
}

Answer update_user(Management& management, api::Call& call) {
  HANSA_CO_TRY(const Json body, co_await read_administrator_body(call));
  HANSA_CO_TRY(std::string name, name_in_path(call));
  HANSA_CO_TRY(Change change, parse_change(body));
  co_return respond(co_await management.update(std::move(name), std::move(change), actor_of(call)));
}

Answer delete_user(Management& management, api::Call& call) {
  HANSA_CO_RETURN_IF_ERROR(check_may_change(call.caller));
  HANSA_CO_TRY(std::string name, name_in_path(call));
  const auto version = call.request.query.get("version");
  if (version == "") co_return field_error(ErrorCode::invalid, "version", "must not be empty");
  co_return respond(co_await management.remove(std::move(name), std::string(version.value_or("")), actor_of(call)));
}

Answer import_users(Management& management, api::Call& call) {
  HANSA_CO_TRY(const Json body, co_await read_administrator_body(call));
  HANSA_CO_TRY(PasswordHashes hashes, parse_import(body));
  co_return respond(co_await management.import_hashes(std::move(hashes), actor_of(call)));
}

// Checks the current password as a login, so that guesses with a stolen session meet the same limits, delay and audit.
io::Task<Result<auth::Login>> prove_password(api::Call& call, const std::string& password) {
  auth::Credentials credentials = call.credentials;
  credentials.authorization = "Basic " + crypto::base64_encode(call.access.identity().user + ":" + password);
  auto proven = co_await call.services.authenticator.authenticate(credentials);
  if (!proven && proven.error().code != ErrorCode::unauthenticated) co_return std::move(proven).error();
  // Only the user's password counts. A login also accepts an API key, whose thief must not take over the account.
  if (proven && auth::is_stored_password(proven->login)) co_return std::move(proven->login);
  co_return field_error(ErrorCode::denied, "currentPassword", "is wrong");
}

Answer change_password(Management& management, api::BrowserSessions& browsers, api::Call& call) {
  if (call.caller.login.origin != accounts::local_origin) {
    co_return make_error(ErrorCode::invalid, Subject::request,
                         "you are not a local user; change your password where your account is kept");
  }
  HANSA_CO_TRY(const Json body, co_await read_json_body(call));
  HANSA_CO_TRY(OwnPasswordChange request, parse_own_password_change(body));
  HANSA_CO_TRY(auth::Login login, co_await prove_password(call, request.current_password));
  HANSA_CO_TRY(const User user,
               co_await management.change_own_password(std::move(login), std::move(request.change), actor_of(call)));
  if (call.access.identity().method == auth::Method::session) {
    // The browser gets a new session, because the change has ended all sessions, including this one. If none can be
    // started, the user logs in again.
    accounts::Login renewed{.user = user.name,
                            .origin = std::string(accounts::local_origin),
                            .password_fingerprint = user.login_stamp,
                            .subject = user.id};
    auto cookies = co_await browsers.start(call.credentials, std::move(renewed));
    call.caller.set_cookies = cookies ? *std::move(cookies) : browsers.removal(call.credentials);
  }
  co_return respond(Json::object());
}

}  // namespace

std::vector<api::Route> routes(Management& management, api::BrowserSessions& browsers) {
  using http::Method;
  std::vector<api::Route> all;
  const auto add = [&](Method method, const char* pattern, Answer (*handler)(Management&, api::Call&)) {
    all.push_back({.method = method,
                   .pattern = pattern,
                   .need = api::Need::admin,
                   .handler = std::bind_front(handler, std::ref(management)),
                   .body_limit = max_request_bytes});
  };
  const char* const user_path = "/v2/_hansa/admin/users/{user}";
  add(Method::get, users_path, list_users);
  add(Method::post, users_path, create_user);
  add(Method::get, user_path, get_user);
  add(Method::patch, user_path, update_user);
  add(Method::del, user_path, delete_user);
  add(Method::post, imports_path, import_users);
  all.push_back({.method = Method::put,
                 .pattern = own_password_path,
                 .need = api::Need::user,
                 .handler = std::bind_front(change_password, std::ref(management), std::ref(browsers))});
  return all;
}

}  // namespace hansa::users
