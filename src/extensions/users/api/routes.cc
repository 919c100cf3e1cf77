#include "extensions/users/api/routes.h"

#include <string>
#include <utility>

#include "base/crypto/base64.h"
#include "extensions/users/operations.h"
#include "host/api/admin/serve.h"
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

api::Reply<answers::User> get_user(Management& management, api::AdminCall&, requests::OneUser request) {
  if (!is_user_name(request.user)) co_return no_such_user(request.user);
  co_return co_await management.get(std::move(request.user));
}

api::Reply<answers::User> create_user(Management& management, api::AdminCall& call, requests::NewUser user) {
  HANSA_CO_RETURN_IF_ERROR(check_user_name(user.name));
  const Change sent{.password = user.password, .groups = user.groups, .admin = user.admin, .disabled = user.disabled};
  HANSA_CO_TRY(Change values, checked(sent));
  co_return co_await management.create(std::move(user.name), std::move(values), actor_of(call));
}

api::Reply<answers::User> update_user(Management& management, api::AdminCall& call, requests::UserChange request) {
  if (!is_user_name(request.user)) co_return no_such_user(request.user);
  HANSA_CO_TRY(Change change, checked(std::move(request.change)));
  // A new list of groups needs the version, because it would otherwise undo an edit that the caller has not seen.
  if (change.groups && change.version.empty()) co_return invalid_field("version", "is needed to replace the groups");
  co_return co_await management.update(std::move(request.user), std::move(change), actor_of(call));
}

api::Reply<answers::User> delete_user(Management& management, api::AdminCall& call, requests::UserDeletion request) {
  if (!is_user_name(request.user)) co_return no_such_user(request.user);
  co_return co_await management.remove(std::move(request.user), std::move(request.version), actor_of(call));
}

api::Reply<answers::ImportedUsers> import_users(Management& management, api::AdminCall& call,
                                                requests::UserImport request) {
  HANSA_CO_TRY(PasswordHashes hashes, parse_import(request.htpasswd));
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

Result<void> check_is_local_user(const api::AdminCall& call) {
  if (call.caller.login.origin == accounts::local_origin) return {};
  return make_error(ErrorCode::invalid, Subject::request,
                    "you are not a local user; change your password where your account is kept");
}

api::Reply<api::Nothing> change_password(Management& management, api::BrowserSessions& browsers, api::AdminCall& call,
                                         requests::OwnPassword request) {
  HANSA_CO_TRY(Change change, checked({.password = request.password, .keep_api_keys = request.keep_api_keys}));
  HANSA_CO_TRY(auth::Login login, co_await prove_password(call, request.current_password));
  HANSA_CO_TRY(const User user,
               co_await management.change_own_password(std::move(login), std::move(change), actor_of(call)));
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
  co_return api::Nothing{};
}

}  // namespace

std::vector<api::Route> routes(Management& management, api::BrowserSessions& browsers, bool enabled) {
  const auto may_read = [enabled](const api::AdminCall&) -> Result<void> {
    if (enabled) return {};
    return make_error(ErrorCode::not_found, Subject::request,
                      "this server has no local users; set http.auth.localUsers and restart it");
  };
  const auto may_change = [may_read](const api::AdminCall& call) -> Result<void> {
    HANSA_RETURN_IF_ERROR(may_read(call));
    return check_may_change(call.caller);
  };
  const auto with = [&management](auto handler) { return std::bind_front(handler, std::ref(management)); };
  const auto list_users = [&management](api::AdminCall&, requests::UserPage page) {
    return management.list(std::move(page));
  };
  return {api::serve(operations::list_users, list_users, may_read),
          api::serve(operations::create_user, with(create_user), may_change),
          api::serve(operations::get_user, with(get_user), may_read),
          api::serve(operations::change_user, with(update_user), may_change),
          api::serve(operations::delete_user, with(delete_user), may_change),
          api::serve(operations::import_users, with(import_users), may_change),
          api::serve(operations::change_own_password,
                     std::bind_front(change_password, std::ref(management), std::ref(browsers)), check_is_local_user)};
}

}  // namespace hansa::users
