#include "extensions/users/api/routes.h"

#include <string>
#include <utility>

#include "base/crypto/base64.h"
#include "host/api/admin/route.h"
#include "host/api/api.h"
#include "registry/auth/stored_users.h"

namespace hansa::users {
namespace {

accounts::Actor actor_of(const api::AdminCall& call) {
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

Result<std::string> name_in_path(const api::AdminCall& call) {
  if (!is_user_name(call.parameter)) return no_such_user(call.parameter);
  return call.parameter;
}

api::JsonAnswer list_users(Management& management, api::AdminCall& call) {
  PageQuery query{.prefix = call.query.word("prefix"),
                  .after = call.query.word("last"),
                  .limit = call.query.page_size(default_page_size, accounts::max_page_size)};
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  co_return co_await management.list(std::move(query));
}

api::JsonAnswer get_user(Management& management, api::AdminCall& call) {
  HANSA_CO_TRY(std::string name, name_in_path(call));
  co_return co_await management.get(std::move(name));
}

api::JsonAnswer create_user(Management& management, api::AdminCall& call) {
  HANSA_CO_RETURN_IF_ERROR(check_may_change(call.caller));
  HANSA_CO_TRY(NewUser user, parse_new_user(call.body));
  co_return co_await management.create(std::move(user), actor_of(call));
}

api::JsonAnswer update_user(Management& management, api::AdminCall& call) {
  HANSA_CO_RETURN_IF_ERROR(check_may_change(call.caller));
  HANSA_CO_TRY(std::string name, name_in_path(call));
  HANSA_CO_TRY(Change change, parse_change(call.body));
  co_return co_await management.update(std::move(name), std::move(change), actor_of(call));
}

api::JsonAnswer delete_user(Management& management, api::AdminCall& call) {
  HANSA_CO_RETURN_IF_ERROR(check_may_change(call.caller));
  HANSA_CO_TRY(std::string name, name_in_path(call));
  std::string version = call.query.word("version");
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  co_return co_await management.remove(std::move(name), std::move(version), actor_of(call));
}

api::JsonAnswer import_users(Management& management, api::AdminCall& call) {
  HANSA_CO_RETURN_IF_ERROR(check_may_change(call.caller));
  HANSA_CO_TRY(PasswordHashes hashes, parse_import(call.body));
  co_return co_await management.import_hashes(std::move(hashes), actor_of(call));
}

// Checks the current password as a login, so that guesses with a stolen session meet the same limits, delay and audit.
io::Task<Result<auth::Login>> prove_password(api::AdminCall& call, const std::string& password) {
  auth::Credentials credentials = call.credentials;
  credentials.authorization = "Basic " + crypto::base64_encode(call.access.identity().user + ":" + password);
  auto proven = co_await call.services.authenticator.authenticate(credentials);
  if (!proven && proven.error().code != ErrorCode::unauthenticated) co_return std::move(proven).error();
  // Only the user's password counts. A login also accepts an API key, whose thief must not take over the account.
  if (proven && auth::is_stored_password(proven->login)) co_return std::move(proven->login);
  co_return field_error(ErrorCode::denied, "currentPassword", "is wrong");
}

api::JsonAnswer change_password(Management& management, api::BrowserSessions& browsers, api::AdminCall& call) {
  if (call.caller.login.origin != accounts::local_origin) {
    co_return make_error(ErrorCode::invalid, Subject::request,
                         "you are not a local user; change your password where your account is kept");
  }
  HANSA_CO_TRY(OwnPasswordChange request, parse_own_password_change(call.body));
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
  co_return Json::object();
}

api::JsonAnswer refuse_without_local_users(api::AdminCall&) {
  co_return make_error(ErrorCode::not_found, Subject::request,
                       "this server has no local users; set http.auth.localUsers and restart it");
}

}  // namespace

std::vector<api::Route> routes(Management& management, api::BrowserSessions& browsers, bool enabled) {
  using http::Method;
  using Handler = api::JsonAnswer (*)(Management&, api::AdminCall&);
  std::vector<api::Route> all;
  const auto add = [&](Method method, const char* pattern, catalog::Modes modes, Handler handler, int status = 200) {
    const api::AdminRoute route{.method = method,
                                .pattern = pattern,
                                .need = api::Need::admin,
                                .modes = modes,
                                .status = status,
                                .body_limit = max_request_bytes};
    all.push_back(enabled ? api::json_route(route, std::bind_front(handler, std::ref(management)))
                          : api::json_route(route, refuse_without_local_users));
  };
  add(Method::get, users_path, catalog::modes::all, list_users);
  add(Method::post, users_path, catalog::modes::primary, create_user, 201);
  add(Method::get, user_path, catalog::modes::all, get_user);
  add(Method::patch, user_path, catalog::modes::primary, update_user);
  add(Method::del, user_path, catalog::modes::primary, delete_user);
  add(Method::post, imports_path, catalog::modes::writable, import_users);
  all.push_back(api::json_route({.method = Method::put,
                                 .pattern = own_password_path,
                                 .need = api::Need::user,
                                 .modes = catalog::modes::primary,
                                 .own_account = true},
                                std::bind_front(change_password, std::ref(management), std::ref(browsers))));
  return all;
}

}  // namespace hansa::users
