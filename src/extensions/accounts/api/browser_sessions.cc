#include "extensions/accounts/api/browser_sessions.h"

#include <utility>

#include "registry/auth/audited_change.h"
#include "registry/auth/cookie.h"

namespace hansa::api {
namespace {

constexpr const char* session_cookie = "session";
constexpr const char* user_cookie = "user";

}  // namespace

std::string session_id_in(std::string_view cookies) {
  return accounts::session_id_of(auth::find_cookie(cookies, session_cookie).value_or(""));
}

std::vector<std::string> BrowserSessions::cookies(const auth::Credentials& credentials, std::string secret,
                                                  std::string user, std::chrono::seconds max_age) const {
  const bool https = secure(credentials);
  return {
      auth::format_set_cookie(
          {.name = session_cookie, .value = std::move(secret), .max_age = max_age, .secure = https}),
      auth::format_set_cookie(
          {.name = user_cookie, .value = std::move(user), .max_age = max_age, .secure = https, .http_only = false})};
}

std::vector<std::string> BrowserSessions::removal(const auth::Credentials& credentials) const {
  return cookies(credentials, "", "", {});
}

io::Task<Result<std::vector<std::string>>> BrowserSessions::start(const auth::Credentials& credentials,
                                                                  accounts::Login login) {
  login.user_agent = credentials.user_agent;
  login.address = credentials.address;
  HANSA_CO_TRY(std::string secret, co_await auth::audited_change(accounts_.sessions().start(login)));
  audit_.record({.action = "session_started",
                 .user = login.user,
                 .method = auth::Method::session,
                 .client = credentials.address,
                 .object = accounts::session_id_of(secret),
                 .detail = login.origin});
  co_return cookies(credentials, std::move(secret), std::move(login.user), accounts::session_lifetime);
}

io::Task<Result<std::string>> BrowserSessions::end(const auth::Credentials& credentials, std::string id) {
  // The lookup comes first because it limits the work that made-up cookies cause.
  HANSA_CO_TRY(const auto session, co_await accounts_.sessions().find(id, credentials.client));
  if (!session) co_return std::string();
  const auto ended = co_await auth::audited_change(accounts_.sessions().revoke(id, ""));
  if (!ended && ended.error().code != ErrorCode::not_found) co_return ended.error();
  audit_.record({.action = "logout",
                 .user = session.record->user,
                 .method = auth::Method::session,
                 .client = credentials.address,
                 .object = std::move(id)});
  co_return session.record->origin;
}

io::Task<Result<void>> BrowserSessions::end_for_provider(std::string origin, std::string subject,
                                                         std::string provider_session) {
  HANSA_CO_TRY(const auto ended, co_await auth::audited_change(
                                     accounts_.sessions().revoke_by_provider(origin, subject, provider_session)));
  for (const accounts::SessionRecord& session : ended) {
    audit_.record({.action = "logout",
                   .user = session.user,
                   .method = auth::Method::session,
                   .object = session.id,
                   .detail = origin});
  }
  co_return {};
}

}  // namespace hansa::api
