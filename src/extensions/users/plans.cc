#include "extensions/users/plans.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "extensions/accounts/stored.h"
#include "extensions/users/password_file.h"

namespace hansa::users {
namespace {

const std::string local(accounts::local_origin);

void append_commit(meta::Commit& commit, meta::Commit more) {
  std::ranges::move(more.compares, std::back_inserter(commit.compares));
  std::ranges::move(more.puts, std::back_inserter(commit.puts));
  std::ranges::move(more.deletes, std::back_inserter(commit.deletes));
}

User with_edit(User user, const Edit& edit, const catalog::Planning& planning) {
  const Change& change = edit.change;
  if (!edit.password_hash.empty()) {
    user.password_hash = edit.password_hash;
    user.hash_imported = edit.imports_hash();
    user.password_set_ms = io::unix_ms(planning.wall);
    user.login_stamp = edit.stamp;
    if (!change.keep_api_keys) user.key_stamp = edit.stamp;
  }
  // Disabling a user changes the login stamp, which ends the user's tokens for good. Tokens are not stored, and would
  // otherwise be valid again once the user is enabled.
  if (change.disabled == true) user.login_stamp = edit.stamp;
  user.groups = change.groups.value_or(user.groups);
  user.admin = change.admin.value_or(user.admin);
  user.disabled = change.disabled.value_or(user.disabled);
  if (change.disabled) user.suspended = false;
  user.operation = planning.operation;
  return user;
}

// Fails unless an enabled administrator other than `name` exists. One whose name is in the htpasswd file does not
// count, because that user cannot log in.
Result<void> require_other_administrator(catalog::Snapshot& view, const std::string& name,
                                         const api::UserSources& sources, const char* field) {
  for (catalog::RecordScan pages(user_prefix); !pages.done();) {
    HANSA_TRY(const auto page, pages.next(view));
    for (const meta::KeyValue& stored : page) {
      const auto user = catalog::decode<User>(stored.value);
      if (user && user->administers() && user->name != name && !sources.file_has_line(user->name)) return {};
    }
  }
  return field_error(ErrorCode::wrong_state, field, "this is the last administrator; appoint another one first");
}

Result<void> count_administrators(catalog::Snapshot& view, bool before, bool after, meta::Commit& commit) {
  if (before == after) return {};
  const std::string key(administrators_key);
  HANSA_TRY(const auto stored, catalog::take_for_update<Administrators>(view, key, commit));
  Administrators record = stored.value_or(Administrators{});
  record.count = after ? record.count + 1 : record.count - 1;
  catalog::put_record(commit, key, std::move(record));
  return {};
}

Result<void> end_other_sessions(accounts::AccountEdit& account, const std::string& login_stamp) {
  HANSA_TRY(const auto sessions, account.sessions());
  for (const accounts::SessionRecord& session : sessions) {
    if (session.origin == local && session.password_fingerprint != login_stamp) account.remove(session);
  }
  return {};
}

Result<void> put_user(const catalog::Planning& planning, const User& user, const api::UserSources& sources,
                      meta::Commit& commit) {
  HANSA_TRY(auto account, accounts::AccountEdit::begin(planning, user.name));
  // Only a new user needs a free name. An existing one may share it with a source that was once linked, and it must
  // still be possible to disable that user.
  if (account.record().binding_of(local) == nullptr)
    HANSA_RETURN_IF_ERROR(check_name_is_free(planning.view, user.name, account.record(), sources));
  HANSA_RETURN_IF_ERROR(account.put_binding(
      local,
      {.subject = user.id, .disabled = user.disabled, .login_stamp = user.login_stamp, .key_stamp = user.key_stamp}));
  std::vector<std::string> groups = user.groups;
  if (user.admin) groups.emplace_back(administrators_group);
  HANSA_RETURN_IF_ERROR(account.set_groups(local, std::move(groups)));
  HANSA_RETURN_IF_ERROR(end_other_sessions(account, user.login_stamp));
  append_commit(commit, *std::move(account).finish().commit);
  catalog::put_record(commit, key_of(user.name), user);
  return {};
}

Result<User> find_to_edit(catalog::Snapshot& view, const Edit& edit, meta::Commit& commit) {
  HANSA_TRY(auto user, catalog::find_for_update<User>(view, key_of(edit.name), commit));
  if (!user) return no_such_user(edit.name);
  if (!edit.change.version.empty() && edit.change.version != user->operation) {
    return field_error(ErrorCode::wrong_state, "version",
                       "the user has been changed since; load it and repeat the change");
  }
  if (!edit.login_stamp.empty() && edit.login_stamp != user->login_stamp) {
    return auth::unauthenticated_error("the login has ended");
  }
  return *std::move(user);
}

}  // namespace

std::optional<Edit> edit_for_line(const User& user, const std::string& hash) {
  const bool is_locked = hash.empty();
  if (!is_locked && (!user.hash_imported || fingerprint_of(user.password_hash) == fingerprint_of(hash))) {
    return std::nullopt;
  }
  const unsigned cost = bcrypt_cost_of(hash);
  const unsigned rounds = sha_rounds_of(hash);
  if (cost + rounds > 0 && cost <= max_bcrypt_cost && rounds <= max_sha_rounds) {
    return Edit{.name = user.name, .change = {.version = user.operation}, .password_hash = hash};
  }
  if (user.disabled && !user.suspended) return std::nullopt;
  return Edit{.name = user.name, .change = {.disabled = true}, .may_end_last_administrator = true};
}

Error no_such_user(const std::string& name) {
  return make_error(ErrorCode::not_found, Subject::request,
                    is_user_name(name) ? "there is no local user \"" + name + "\"" : "there is no such local user");
}

Result<void> check_name_is_free(catalog::Snapshot& view, const std::string& name, const accounts::UserRecord& record,
                                const api::UserSources& sources) {
  for (const std::string& id : record.api_keys) {
    HANSA_TRY(const auto key, catalog::find_record<accounts::ApiKeyRecord>(view, accounts::keys::api_key(id)));
    if (!key || record.source_of(key->origin) != accounts::zot_origin) continue;
    return field_error(ErrorCode::exists, "name",
                       "\"" + name + "\" has API keys from zot; `hansa auth release --user` revokes them and frees it");
  }
  const auto others = api::conflicting_origins(record, local, "", sources);
  if (others.empty()) return {};
  return field_error(ErrorCode::exists, "name",
                     "\"" + name + "\" belongs to a user of " + others.front() +
                         "; http.auth.linkedSources shares it, and `hansa auth release --user` frees it");
}

Result<catalog::Plan> plan_create(const catalog::Planning& planning, const Edit& edit, const api::UserSources& sources,
                                  User& result) {
  meta::Commit commit = catalog::empty_commit(planning);
  HANSA_TRY(const auto existing, catalog::find_for_update<User>(planning.view, key_of(edit.name), commit));
  if (existing) return field_error(ErrorCode::exists, "name", "the user \"" + edit.name + "\" already exists");
  result = with_edit({}, edit, planning);
  result.name = edit.name;
  result.id = edit.stamp;
  result.created_ms = io::unix_ms(planning.wall);
  HANSA_RETURN_IF_ERROR(count_administrators(planning.view, false, result.administers(), commit));
  HANSA_RETURN_IF_ERROR(put_user(planning, result, sources, commit));
  return catalog::plan_of(std::move(commit));
}

Result<catalog::Plan> plan_update(const catalog::Planning& planning, const Edit& edit, const api::UserSources& sources,
                                  User& result) {
  meta::Commit commit = catalog::empty_commit(planning);
  HANSA_TRY(const User before, find_to_edit(planning.view, edit, commit));
  result = with_edit(before, edit, planning);
  if (before.administers() && !result.administers() && !edit.may_end_last_administrator) {
    HANSA_RETURN_IF_ERROR(
        require_other_administrator(planning.view, edit.name, sources, result.disabled ? "disabled" : "admin"));
  }
  HANSA_RETURN_IF_ERROR(count_administrators(planning.view, before.administers(), result.administers(), commit));
  HANSA_RETURN_IF_ERROR(put_user(planning, result, sources, commit));
  return catalog::plan_of(std::move(commit));
}

Result<catalog::Plan> plan_delete(const catalog::Planning& planning, const Edit& edit, const api::UserSources& sources,
                                  User& result) {
  meta::Commit commit = catalog::empty_commit(planning);
  HANSA_TRY(result, find_to_edit(planning.view, edit, commit));
  if (result.administers())
    HANSA_RETURN_IF_ERROR(require_other_administrator(planning.view, edit.name, sources, "name"));
  HANSA_RETURN_IF_ERROR(count_administrators(planning.view, result.administers(), false, commit));
  HANSA_TRY(auto account, accounts::AccountEdit::begin(planning, edit.name));
  account.remove_binding(local);
  HANSA_RETURN_IF_ERROR(end_other_sessions(account, ""));
  if (auto unbound = std::move(account).finish().commit) append_commit(commit, *std::move(unbound));
  commit.deletes.push_back(key_of(edit.name));
  return catalog::plan_of(std::move(commit));
}

Result<catalog::Plan> plan_import(const catalog::Planning& planning, std::span<const Edit> edits,
                                  const api::UserSources& sources) {
  meta::Commit commit = catalog::empty_commit(planning);
  for (const Edit& edit : edits) {
    User created;
    HANSA_TRY(catalog::Plan plan, plan_create(planning, edit, sources, created));
    append_commit(commit, *std::move(plan.commit));
  }
  return catalog::plan_of(std::move(commit));
}

Result<void> put_suspended(catalog::Snapshot& view, User user, bool suspended, meta::Commit& commit) {
  const bool administered = user.administers();
  user.suspended = user.disabled = suspended;
  HANSA_RETURN_IF_ERROR(count_administrators(view, administered, user.administers(), commit));
  const std::string account_key = accounts::keys::user(user.name);
  HANSA_TRY(auto account, catalog::find_for_update<accounts::UserRecord>(view, account_key, commit));
  if (account && account->bindings.contains(local)) {
    account->bindings[local].disabled = suspended;
    catalog::put_record(commit, account_key, *std::move(account));
  }
  catalog::put_record(commit, key_of(user.name), user);
  return {};
}

Result<catalog::Plan> plan_remove_ended_keys(const catalog::Planning& planning, const std::string& name,
                                             std::vector<std::string>& removed) {
  removed.clear();
  HANSA_TRY(auto account, accounts::AccountEdit::begin(planning, name));
  const accounts::Binding* const binding = account.record().binding_of(local);
  HANSA_TRY(const auto keys, account.api_keys());
  for (const accounts::ApiKeyRecord& key : keys) {
    if (key.origin != local || (binding != nullptr && binding->key_stamp == key.password_fingerprint)) continue;
    account.remove(key);
    removed.push_back(key.id);
    if (removed.size() == accounts::max_keys_per_edit) break;
  }
  return std::move(account).finish();
}

}  // namespace hansa::users
