#include "extensions/accounts/sessions.h"

#include <utility>

#include "base/crypto/digest.h"
#include "catalog/catalog.h"
#include "extensions/accounts/account_edit.h"

namespace hansa::accounts {
namespace {

constexpr std::size_t session_secret_bytes = 32;
constexpr std::size_t session_id_bytes = 16;

SessionRecord new_session(const Login& login, std::string id, std::int64_t now_ms) {
  SessionRecord session;
  session.id = std::move(id);
  session.user = login.user;
  session.origin = login.origin;
  session.password_fingerprint = login.password_fingerprint;
  session.subject = login.subject;
  session.provider_session = login.provider_session;
  session.user_agent = login.user_agent.substr(0, max_user_agent_bytes);
  session.address = login.address;
  session.created_ms = now_ms;
  session.expires_ms = now_ms + io::milliseconds_in(session_lifetime);
  return session;
}

Result<catalog::Plan> plan_start_session(const catalog::Planning& planning, const Login& login, const std::string& id) {
  const std::int64_t now_ms = io::unix_ms(planning.wall);
  HANSA_TRY(auto edit, AccountEdit::begin(planning, login.user));
  HANSA_RETURN_IF_ERROR(edit.check_subject(login.origin, login.subject));
  HANSA_TRY(const auto sessions, edit.sessions());
  if (sessions.size() >= max_sessions_per_user) {
    const std::int64_t age_ms = now_ms - sessions.front().created_ms;
    if (age_ms >= 0 && age_ms < io::milliseconds_in(min_session_age)) {
      return make_error(ErrorCode::too_many, Subject::request, "this user has logged in too often; wait a minute");
    }
    edit.remove(sessions.front());
  }
  if (login.origin == local_origin) {  // The stored groups may be newer than those of the login.
    HANSA_RETURN_IF_ERROR(edit.check_login_stamp(login.password_fingerprint));
  } else {
    HANSA_RETURN_IF_ERROR(edit.set_groups(login.origin, login.groups));
  }
  HANSA_RETURN_IF_ERROR(edit.add(new_session(login, id, now_ms)));
  return std::move(edit).finish();
}

}  // namespace

std::string session_id_of(std::string_view secret) {
  if (secret.size() != 2 * session_secret_bytes) return {};
  return crypto::sha256_hex(secret).substr(0, 2 * session_id_bytes);
}

io::Task<Result<std::string>> Sessions::start(Login login) {
  std::string secret = random_.hex(session_secret_bytes);
  const std::string id = session_id_of(secret);
  catalog::Planner planner = [&](const catalog::Planning& planning) { return plan_start_session(planning, login, id); };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(planner)));
  co_return secret;
}

io::Task<Result<Credential<SessionRecord>>> Sessions::find(std::string id, std::string client) {
  using Found = Credential<SessionRecord>;
  const std::string key = keys::session(id);
  HANSA_CO_TRY(const registry::ReadPoint point, co_await reader_.begin(key, client));
  HANSA_CO_TRY(auto session, co_await reader_.read<SessionRecord>(point, key));
  if (session == nullptr) co_return Found{};
  if (io::unix_ms(catalog_.wall_time()) >= session->expires_ms) co_return Found{.refusal = "it has expired"};
  HANSA_CO_TRY(auto owner, co_await reader_.read<UserRecord>(point, keys::user(session->user)));
  co_return owner == nullptr ? Found{} : Found{std::move(session), std::move(owner), point.passed()};
}

io::Task<Result<Page<SessionRecord>>> Sessions::list(ListQuery query) {
  HANSA_CO_TRY(auto page, co_await catalog_.read(catalog::Freshness::current,
                                                 list_records<SessionRecord>(catalog_, std::move(query))));
  const std::int64_t now_ms = io::unix_ms(catalog_.wall_time());
  std::erase_if(page.records, [now_ms](const SessionRecord& session) { return now_ms >= session.expires_ms; });
  co_return page;
}

io::Task<Result<std::vector<SessionRecord>>> Sessions::revoke(std::string id, std::string user) {
  std::vector<SessionRecord> ended;
  catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(const auto session, catalog::find_record<SessionRecord>(planning.view, keys::session(id)));
    if (!session || (!user.empty() && session->user != user)) {
      return make_error(ErrorCode::not_found, Subject::request, "there is no session with this id");
    }
    HANSA_TRY(auto edit, AccountEdit::begin(planning, session->user));
    edit.remove(*session);
    ended = {*session};
    return std::move(edit).finish();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(planner)));
  co_return ended;
}

io::Task<Result<std::vector<SessionRecord>>> Sessions::revoke_all(std::string user) {
  std::vector<SessionRecord> ended;
  catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(auto edit, AccountEdit::begin(planning, user));
    HANSA_TRY(ended, edit.sessions());
    for (const SessionRecord& session : ended) edit.remove(session);
    return std::move(edit).finish();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());  // No commit checks a view that shows nothing to revoke.
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(planner)));
  co_return ended;
}

io::Task<Result<std::vector<SessionRecord>>> Sessions::revoke_by_provider(std::string origin, std::string subject,
                                                                          std::string provider_session) {
  std::vector<SessionRecord> ended;
  ListQuery query;
  do {
    HANSA_CO_TRY(const auto page, co_await list(query));
    for (const SessionRecord& session : page.records) {
      // A provider may name a session in the logout token that it has not named in the ID token.
      const bool same_session = provider_session.empty() || session.provider_session == provider_session ||
                                (session.provider_session.empty() && !subject.empty());
      if (session.origin != origin || !same_session || (!subject.empty() && session.subject != subject)) continue;
      const auto revoked = co_await revoke(session.id, "");
      if (!revoked && revoked.error().code != ErrorCode::not_found) co_return revoked.error();
      if (revoked) ended.push_back(session);
    }
    query.after = page.next;
  } while (!query.after.empty());
  co_return ended;
}

}  // namespace hansa::accounts
