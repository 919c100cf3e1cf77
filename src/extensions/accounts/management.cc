#include "extensions/accounts/management.h"

#include <utility>

#include "extensions/accounts/login_requirement.h"
#include "extensions/accounts/times.h"

namespace hansa::accounts {
namespace {

answers::Session description_of(const SessionRecord& session, const std::string& current) {
  return {.id = session.id,
          .user = session.user,
          .origin = session.origin,
          .created_at = format_time(session.created_ms),
          .expires_at = format_time(session.expires_ms),
          .user_agent = session.user_agent,
          .address = session.address,
          .current = session.id == current};
}

// zot's fields, followed by Hansa's.
answers::ApiKey description_of(const ApiKeyRecord& key, std::int64_t now_ms) {
  answers::ApiKey shown{.uuid = key.id,
                        .user = key.user,
                        .origin = key.origin,
                        .label = key.label,
                        .scopes = key.scopes,
                        .created_at = format_time(key.created_ms),
                        .expiration_date = format_time(key.expires_ms),
                        .is_expired = key.expired_at(now_ms),
                        .last_used = format_time(key.last_used_ms),
                        .creator_ua = key.user_agent,
                        .generated_by = "manual"};
  if (key.suspended || (key.suspends_ms != 0 && now_ms >= key.suspends_ms)) shown.suspended = true;
  if (key.suspends_ms != 0) shown.login_needed_by = format_time(key.suspends_ms);
  shown.parent = key.parent;
  shown.zot_scopes = key.zot_scopes;
  return shown;
}

template <class Record, class Context>
auto descriptions_of(const Page<Record>& page, const Context& context) {
  std::vector<decltype(description_of(page.records.front(), context))> all;
  for (const Record& record : page.records) all.push_back(description_of(record, context));
  return all;
}

io::Task<Result<catalog::Submitted>> record_revocation(catalog::Catalog& catalog, const std::string& user) {
  return catalog.submit([user](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_RETURN_IF_ERROR(check_user_name(user));
    HANSA_TRY(const meta::Revision mod, planning.view.mod_of(keys::revocation(user)));
    return catalog::plan_replace(planning, keys::revocation(user), mod, RevocationRecord{{}, user, planning.operation});
  });
}

}  // namespace

void Management::record(std::string_view action, const Actor& actor, std::string object, std::string detail) const {
  audit_.record({.action = action,
                 .user = actor.identity.user,
                 .method = actor.identity.method,
                 .client = actor.address,
                 .object = std::move(object),
                 .detail = std::move(detail)});
}

io::Task<Result<answers::SessionPage>> Management::list_sessions(ListQuery query, std::string current) {
  HANSA_CO_TRY(const auto page, co_await accounts_.sessions().list(std::move(query)));
  co_return answers::SessionPage{descriptions_of(page, current), page.next};
}

io::Task<Result<answers::ApiKeyPage>> Management::list_api_keys(ListQuery query) {
  HANSA_CO_TRY(const auto page, co_await accounts_.api_keys().list(std::move(query)));
  const std::int64_t now_ms = io::unix_ms(accounts_.catalog().wall_time());
  co_return answers::ApiKeyPage{descriptions_of(page, now_ms), page.next};
}

io::Task<Result<answers::Revoked>> Management::revoke(CredentialKind kind, Selection selection, Actor actor) {
  const auto& [id, user] = selection;
  if (id.empty() && user.empty()) {
    co_return make_error(ErrorCode::invalid, Subject::request, "name the id or the user to revoke");
  }
  if (kind == CredentialKind::session) {
    if (id.empty()) HANSA_CO_RETURN_IF_ERROR(co_await record_revocation(accounts_.catalog(), user));
    auto task = id.empty() ? accounts_.sessions().revoke_all(user) : accounts_.sessions().revoke(id, user);
    HANSA_CO_TRY(const auto sessions, co_await std::move(task));
    for (const SessionRecord& session : sessions) record("session_revoked", actor, session.id, session.user);
    if (id.empty()) HANSA_CO_RETURN_IF_ERROR(co_await accounts_.signing_keys().revoke_tokens(user));
    co_return answers::Revoked{.revoked = sessions.size()};
  }
  auto task = id.empty() ? accounts_.api_keys().revoke_all(user) : accounts_.api_keys().revoke(id, user);
  HANSA_CO_TRY(const auto api_keys, co_await std::move(task));
  for (const ApiKeyRecord& key : api_keys) record("api_key_revoked", actor, key.id, key.user);
  co_return answers::Revoked{.revoked = api_keys.size()};
}

io::Task<Result<answers::ReleasedName>> Management::release_name(std::string user, Actor actor) {
  // The name of a local user cannot be released, because the user would stay listed and count as an administrator. That
  // also holds while http.auth.localUsers is off, because the users stay stored.
  HANSA_CO_TRY(const UserRecord before, co_await accounts_.bindings().current(user));
  if (before.binding_of(std::string(local_origin)) != nullptr) {
    co_return make_error(
        ErrorCode::wrong_state,
        "\"" + user + "\" is a local user; hansa users delete frees the name, and needs http.auth.localUsers");
  }
  // Keys that no login has bound yet would otherwise go to the next subject.
  HANSA_CO_RETURN_IF_ERROR(co_await revoke(CredentialKind::session, {.user = user}, actor));
  HANSA_CO_RETURN_IF_ERROR(co_await revoke(CredentialKind::api_key, {.user = user}, actor));
  HANSA_CO_TRY(const UserRecord stored, co_await accounts_.bindings().current(user));
  std::vector<std::string> origins;
  for (const auto& [origin, binding] : stored.bindings) {
    HANSA_CO_RETURN_IF_ERROR(co_await accounts_.bindings().release({.user = user, .origin = origin}));
    record("name_released", actor, user, origin);
    origins.push_back(origin);
  }
  co_return answers::ReleasedName{.released = std::move(origins)};
}

io::Task<Result<void>> Management::allow_anonymous(Actor actor) {
  HANSA_CO_RETURN_IF_ERROR(co_await waive_logins(accounts_.catalog()));
  record("logins_waived", actor, "", "");
  co_return {};
}

io::Task<Result<answers::ApiKey>> Management::create_api_key(KeyRequest request, std::string address) {
  const Actor actor{.identity = request.creator, .address = std::move(address)};
  HANSA_CO_TRY(const CreatedKey created, co_await accounts_.api_keys().create(std::move(request)));
  record("api_key_created", actor, created.record.id, created.record.label);
  answers::ApiKey shown = description_of(created.record, created.record.created_ms);
  shown.api_key = created.secret;
  co_return shown;
}

io::Task<Result<answers::SigningKeyList>> Management::list_signing_keys() {
  HANSA_CO_TRY(const auto entries, co_await accounts_.signing_keys().list());
  std::vector<answers::SigningKey> listed;
  for (const SigningKeysRecord::Key& key : entries) {
    listed.push_back({.id = key.id, .created_at = format_time(key.created_ms), .current = key.retired_ms == 0});
    if (key.retired_ms != 0) listed.back().retired_at = format_time(key.retired_ms);
  }
  co_return answers::SigningKeyList{.signing_keys = std::move(listed)};
}

io::Task<Result<answers::SigningKeyList>> Management::rotate_signing_key(bool revoke_old, Actor actor) {
  const Rotation rotation = revoke_old ? Rotation::revoke_old : Rotation::keep_old;
  HANSA_CO_TRY(std::string id, co_await accounts_.signing_keys().rotate(rotation));
  record("signing_key_rotated", actor, std::move(id), revoke_old ? "the old keys were revoked" : "");
  co_return co_await list_signing_keys();
}

}  // namespace hansa::accounts
