#include "extensions/accounts/api/methods.h"

#include "registry/auth/stored_users.h"

namespace hansa::api {

io::Task<auth::Verdict> SessionLogin::authenticate(const auth::Credentials& credentials) {
  return by_id(session_id_in(credentials.cookies), credentials.client);
}

io::Task<auth::Verdict> SessionLogin::by_id(std::string id, std::string client) {
  if (id.empty()) co_return std::nullopt;
  HANSA_CO_TRY(const auto session, co_await sessions_.find(id, std::move(client)));
  if (!session) co_return std::nullopt;
  Result<Owners::Groups> groups = co_await owners_->groups_for(session);
  if (!groups && groups.error().code != ErrorCode::unauthenticated) co_return std::move(groups).error();
  if (!groups) {  // The request goes on like one without the cookie.
    log_.info("refused a session", {{"user", session.record->user}, {"reason", groups.error().message}});
    co_return std::nullopt;
  }
  co_return auth::Login{.identity = {.user = session.record->user,
                                     .groups = *std::move(groups),
                                     .method = auth::Method::session,
                                     .credential = std::move(id)},
                        .password_fingerprint = session.record->password_fingerprint,
                        .barrier = session.barrier,
                        .subject = session.record->subject,
                        .origin = session.record->origin};
}

io::Task<Result<std::vector<std::string>>> SessionLogin::start(const auth::Login& login,
                                                               const auth::Credentials& credentials) {
  const bool from_ldap = login.identity.method == auth::Method::ldap;
  accounts::Login proven{.user = login.identity.user,
                         .groups = login.identity.groups,
                         .origin = std::string(from_ldap ? accounts::ldap_origin : accounts::htpasswd_origin),
                         .password_fingerprint = login.password_fingerprint,
                         .subject = login.subject};
  if (auth::is_stored_password(login)) proven.origin = accounts::local_origin;
  co_return co_await browsers_.start(credentials, std::move(proven));
}

io::Task<auth::Verdict> ApiKeyLogin::verify(const auth::UserPassword& sent) {
  if (!owns(sent)) co_return std::nullopt;
  HANSA_CO_TRY(const auto key, co_await keys_.find_by_secret(sent.password, sent.client));
  co_return co_await admit(key, sent.user);
}

io::Task<auth::Verdict> ApiKeyLogin::by_id(const auth::Identity& named) {
  HANSA_CO_TRY(const auto key, co_await keys_.find(named.credential, "user " + named.user));
  co_return co_await admit(key, named.user);
}

io::Task<auth::Verdict> ApiKeyLogin::admit(const accounts::Credential<accounts::ApiKeyRecord>& key,
                                           const std::string& user) {
  Result<Owners::Groups> groups = auth::unauthenticated_error(key ? "it belongs to another user" : key.refusal);
  if (key && key.record->user == user) groups = co_await owners_->groups_for(key);
  if (!groups && groups.error().code != ErrorCode::unauthenticated) co_return std::move(groups).error();
  if (!groups) co_return auth::unauthenticated_error("the API key is refused, because " + groups.error().message);
  keys_.note_use(*key.record);
  const auto& scopes = key.record->policy;
  const std::string& origin = key.owner->source_of(key.record->origin);
  // The commit that removes a binding revokes its keys, so the binding is that of the key's owner.
  const accounts::Binding* const binding = key.owner->binding_of(origin);
  co_return auth::Login{.identity = {.user = user,
                                     .groups = *std::move(groups),
                                     .method = auth::Method::api_key,
                                     .credential = key.record->id},
                        .rights = scopes ? auth::Rights::narrowed : auth::Rights::configured,
                        .policy = scopes,
                        .metrics_in_scope = scopes && scopes->allows_metrics(),
                        .barrier = key.barrier,
                        .subject = binding != nullptr ? binding->subject : std::string(),
                        .origin = origin};
}

io::Task<auth::Verdict> AccountResolver::resolve(const auth::Identity& named) {
  if (named.method == auth::Method::session)
    co_return co_await sessions_->by_id(named.credential, "user " + named.user);
  if (named.method == auth::Method::api_key && keys_) co_return co_await keys_->by_id(named);
  co_return std::nullopt;
}

}  // namespace hansa::api
