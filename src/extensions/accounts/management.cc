#include "extensions/accounts/management.h"

#include <utility>

#include "extensions/accounts/login_requirement.h"
#include "extensions/accounts/times.h"

namespace hansa::accounts {
namespace {

Json description_of(const SessionRecord& session, const std::string& current) {
  return {{"id", session.id},
          {"user", session.user},
          {"origin", session.origin},
          {"createdAt", format_time(session.created_ms)},
          {"expiresAt", format_time(session.expires_ms)},
          {"userAgent", session.user_agent},
          {"address", session.address},
          {"current", session.id == current}};
}

// zot's fields, followed by Hansa's.
Json description_of(const ApiKeyRecord& key, std::int64_t now_ms) {
  Json json = {{"createdAt", format_time(key.created_ms)},
               {"expirationDate", format_time(key.expires_ms)},
               {"isExpired", key.expired_at(now_ms)},
               {"creatorUa", key.user_agent},
               {"generatedBy", "manual"},
               {"lastUsed", format_time(key.last_used_ms)},
               {"label", key.label},
               {"scopes", key.scopes},
               {"uuid", key.id},
               {"user", key.user},
               {"origin", key.origin}};
  if (key.suspended || (key.suspends_ms != 0 && now_ms >= key.suspends_ms)) json["suspended"] = true;
  if (key.suspends_ms != 0) json["loginNeededBy"] = format_time(key.suspends_ms);
  if (!key.parent.empty()) json["parent"] = key.parent;
  if (!key.zot_scopes.empty()) json["zotScopes"] = key.zot_scopes;
  return json;
}

template <class Record, class Context>
Json page_json(const char* name, const Page<Record>& page, const Context& context) {
  Json json = {{name, Json::array()}};
  for (const Record& record : page.records) json[name].push_back(description_of(record, context));
  if (!page.next.empty()) json["next"] = page.next;
  return json;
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

io::Task<Result<Json>> Management::list(CredentialKind kind, ListQuery query, std::string current) {
  if (kind == CredentialKind::session) {
    HANSA_CO_TRY(const auto page, co_await accounts_.sessions().list(std::move(query)));
    co_return page_json("sessions", page, current);
  }
  HANSA_CO_TRY(const auto page, co_await accounts_.api_keys().list(std::move(query)));
  co_return page_json("apiKeys", page, io::unix_ms(accounts_.catalog().wall_time()));
}

io::Task<Result<Json>> Management::revoke(CredentialKind kind, Selection selection, Actor actor) {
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
    co_return Json{{"revoked", sessions.size()}};
  }
  auto task = id.empty() ? accounts_.api_keys().revoke_all(user) : accounts_.api_keys().revoke(id, user);
  HANSA_CO_TRY(const auto api_keys, co_await std::move(task));
  for (const ApiKeyRecord& key : api_keys) record("api_key_revoked", actor, key.id, key.user);
  co_return Json{{"revoked", api_keys.size()}};
}

io::Task<Result<Json>> Management::release_name(std::string user, Actor actor) {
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
  Json origins = Json::array();
  for (const auto& [origin, binding] : stored.bindings) {
    HANSA_CO_RETURN_IF_ERROR(co_await accounts_.bindings().release({.user = user, .origin = origin}));
    record("name_released", actor, user, origin);
    origins.push_back(origin);
  }
  co_return Json{{"released", std::move(origins)}};
}

io::Task<Result<Json>> Management::allow_anonymous(Actor actor) {
  HANSA_CO_RETURN_IF_ERROR(co_await waive_logins(accounts_.catalog()));
  record("logins_waived", actor, "", "");
  co_return Json::object();
}

io::Task<Result<Json>> Management::create_api_key(KeyRequest request, std::string address) {
  const Actor actor{.identity = request.creator, .address = std::move(address)};
  HANSA_CO_TRY(const CreatedKey created, co_await accounts_.api_keys().create(std::move(request)));
  record("api_key_created", actor, created.record.id, created.record.label);
  Json json = description_of(created.record, created.record.created_ms);
  json["apiKey"] = created.secret;
  co_return json;
}

io::Task<Result<Json>> Management::list_signing_keys() {
  HANSA_CO_TRY(const auto entries, co_await accounts_.signing_keys().list());
  Json listed = Json::array();
  for (const SigningKeysRecord::Key& key : entries) {
    listed.push_back({{"id", key.id}, {"createdAt", format_time(key.created_ms)}, {"current", key.retired_ms == 0}});
    if (key.retired_ms != 0) listed.back()["retiredAt"] = format_time(key.retired_ms);
  }
  co_return Json{{"signingKeys", std::move(listed)}};
}

io::Task<Result<Json>> Management::rotate_signing_key(bool revoke_old, Actor actor) {
  const Rotation rotation = revoke_old ? Rotation::revoke_old : Rotation::keep_old;
  HANSA_CO_TRY(std::string id, co_await accounts_.signing_keys().rotate(rotation));
  record("signing_key_rotated", actor, std::move(id), revoke_old ? "the old keys were revoked" : "");
  co_return co_await list_signing_keys();
}

}  // namespace hansa::accounts
