#include "extensions/users/management.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "base/strings.h"
#include "catalog/plan/plan_activity.h"
#include "extensions/accounts/account_edit.h"
#include "extensions/accounts/lifetime.h"
#include "extensions/accounts/times.h"
#include "extensions/users/passwords.h"
#include "registry/auth/audited_change.h"
#include "registry/permissions.h"

namespace hansa::users {
namespace {

constexpr std::size_t stamp_bytes = 12;

io::Task<Result<catalog::Submitted>> submit_to_end(catalog::Catalog& catalog, catalog::Planner planner) {
  return auth::audited_change(catalog.submit(std::move(planner), catalog::Weight::heavy));
}

// Returns `plan` with an entry of the activity log.
Result<catalog::Plan> with_activity(Result<catalog::Plan> plan, const catalog::Planning& now,
                                    const accounts::Actor& actor, std::string_view action, std::string user,
                                    std::string detail) {
  const catalog::Activity activity{.author = registry::author_of(actor.identity, actor.address),
                                   .action = std::string(action),
                                   .object = std::move(user),
                                   .detail = std::move(detail)};
  if (plan) catalog::add_activity(now, activity, *plan);
  return plan;
}

// Returns the values that a change sets, for the audit log.
std::string summary_of(const Change& change) {
  std::string text;
  if (change.admin) strings::append_item(text, " ", *change.admin ? "admin=true" : "admin=false");
  if (change.disabled) strings::append_item(text, " ", *change.disabled ? "disabled=true" : "disabled=false");
  if (change.password) strings::append_item(text, " ", "password");
  if (change.keep_api_keys) strings::append_item(text, " ", "keepApiKeys");
  if (change.groups) strings::append_item(text, " ", "groups=" + format_json(*change.groups));
  return text;
}

// The edits of an import, still without stamps, and the names that its answer lists.
struct ImportWork {
  std::vector<Edit> creations;
  std::vector<Edit> changes;
  answers::ImportedUsers names;
};

Result<ImportWork> work_of_import(catalog::Snapshot& view, const PasswordHashes& hashes,
                                  const api::UserSources& sources) {
  ImportWork work;
  for (const auto& [name, hash] : hashes) {
    HANSA_TRY(const auto user, catalog::find_record<User>(view, key_of(name)));
    if (hash.empty()) {
      if (user && (!user->disabled || user->suspended))
        work.changes.push_back({.name = name, .change = {.disabled = true}});
      work.names.locked.push_back(name);
    } else if (!user) {
      HANSA_TRY(const auto record, catalog::find_record<accounts::UserRecord>(view, accounts::keys::user(name)));
      if (auto free = check_name_is_free(view, name, record.value_or(accounts::UserRecord{}), sources); !free) {
        if (free.error().code != ErrorCode::exists) return std::move(free).error();
        return field_error(ErrorCode::exists, "htpasswd", "nothing was imported; " + free.error().message);
      }
      work.creations.push_back({.name = name, .password_hash = hash});
      work.names.created.push_back(name);
    } else if (user->hash_imported && user->password_hash != hash) {
      // The edit applies only to this version of the user, so that it replaces no password that is set meanwhile.
      work.changes.push_back({.name = name, .change = {.version = user->operation}, .password_hash = hash});
      work.names.updated.push_back(name);
    } else {
      work.names.existing.push_back(name);
    }
  }
  return work;
}

Result<std::vector<Edit>> edits_for_file(catalog::Snapshot& view, const PasswordHashes& hashes) {
  std::vector<Edit> edits;
  for (const auto& [name, hash] : hashes) {
    HANSA_TRY(const auto user, catalog::find_record<User>(view, key_of(name)));
    if (auto edit = user ? edit_for_line(*user, hash) : std::nullopt) edits.push_back(*std::move(edit));
  }
  return edits;
}

Result<void> check_may_set_password(catalog::Catalog& catalog, const accounts::Actor& actor) {
  if (!accounts::latest_expiry_for(catalog, actor.identity)) return {};
  return field_error(ErrorCode::denied, "password",
                     "would outlive the API key of this request, which expires; use a password or the web UI");
}

// Divides `edits` into commits in which no two users share a record of totals, because a commit can write each record
// only once.
std::vector<std::vector<Edit>> batches_of(std::vector<Edit> edits) {
  std::vector<std::vector<Edit>> batches;
  std::map<std::string, std::size_t> next_batch;
  for (Edit& edit : edits) {
    const std::size_t index = next_batch[accounts::keys::totals(edit.name)]++;
    if (index == batches.size()) batches.emplace_back();
    batches[index].push_back(std::move(edit));
  }
  return batches;
}

}  // namespace

answers::User Management::describe(const User& user) const {
  return {.name = user.name,
          .id = user.id,
          .groups = user.groups,
          .admin = user.admin,
          .disabled = user.disabled,
          .suspended = user.disabled && user.suspended,
          .in_htpasswd = ports_.sources().file_has_line(user.name),
          .created_at = accounts::format_time(user.created_ms),
          .password_set_at = accounts::format_time(user.password_set_ms),
          .version = user.operation};
}

void Management::record(std::string_view action, const accounts::Actor& actor, std::string object,
                        std::string detail) const {
  ports_.audit.record({.action = action,
                       .user = actor.identity.user,
                       .method = actor.identity.method,
                       .client = actor.address,
                       .object = std::move(object),
                       .detail = std::move(detail)});
}

io::Task<Result<answers::UserPage>> Management::list(requests::UserPage query) {
  auto read = [&](catalog::Snapshot& view) -> Result<answers::UserPage> {
    HANSA_TRY(auto page,
              view.range(key_of(query.prefix), query.last.empty() ? "" : key_of(query.last), query.size + 1));
    answers::UserPage listed;
    if (page.size() > query.size) {
      page.pop_back();
      listed.next = page.back().key.substr(user_prefix.size());
    }
    for (const meta::KeyValue& stored : page) {
      HANSA_TRY(const User user, catalog::decode<User>(stored.value));
      listed.users.push_back(describe(user));
    }
    return listed;
  };
  co_return co_await ports_.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(read));
}

io::Task<Result<answers::User>> Management::get(std::string name) {
  auto read = [&](catalog::Snapshot& view) { return catalog::find_record<User>(view, key_of(name)); };
  HANSA_CO_TRY(const auto user,
               co_await ports_.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(read)));
  if (!user) co_return no_such_user(name);
  co_return describe(*user);
}

io::Task<Result<Edit>> Management::prepare(std::string name, Change change, const accounts::Actor& actor) {
  Edit edit{.name = std::move(name), .change = std::move(change), .stamp = ports_.random.hex(stamp_bytes)};
  if (!edit.change.password) co_return edit;
  HANSA_CO_TRY(const auto slot, hashes_.reserve(1, 0, actor.identity.user));
  HANSA_CO_TRY(edit.password_hash, co_await hash_password(*edit.change.password, ports_.random));
  co_return edit;
}

io::Task<Result<answers::User>> Management::create(std::string name, Change values, accounts::Actor actor) {
  if (ports_.sources().file_has_line(name)) {
    co_return field_error(ErrorCode::exists, "name",
                          "\"" + name + "\" is in the htpasswd file; import the file, or choose another name");
  }
  HANSA_CO_RETURN_IF_ERROR(check_may_set_password(ports_.catalog, actor));
  HANSA_CO_TRY(const Edit edit, co_await prepare(std::move(name), std::move(values), actor));
  const api::UserSources sources = ports_.sources();
  User created;
  catalog::Planner planner = [&](const catalog::Planning& now) {
    return with_activity(plan_create(now, edit, sources, created), now, actor, "user_created", edit.name,
                         summary_of(edit.change));
  };
  HANSA_CO_RETURN_IF_ERROR(co_await submit_to_end(ports_.catalog, std::move(planner)));
  record("user_created", actor, created.name, summary_of(edit.change));
  co_return describe(created);
}

io::Task<Result<User>> Management::apply(const Edit& edit, const accounts::Actor& actor) {
  const api::UserSources sources = ports_.sources();
  const char* const action = edit.login_stamp.empty() ? "user_changed" : "password_changed";
  const std::string detail = edit.imports_hash() ? "password imported" : summary_of(edit.change);
  User changed;
  catalog::Planner planner = [&](const catalog::Planning& now) {
    return with_activity(plan_update(now, edit, sources, changed), now, actor, action, edit.name, detail);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await submit_to_end(ports_.catalog, std::move(planner)));
  record(action, actor, edit.name, detail);
  if (!edit.password_hash.empty()) co_await remove_ended_keys(edit.name, actor);
  co_return changed;
}

io::Task<Result<answers::User>> Management::update(std::string name, Change change, accounts::Actor actor) {
  const auto no_effect = [](const char* field) {
    return field_error(ErrorCode::wrong_state, field,
                       "would have no effect while the htpasswd file has this name; remove it there first");
  };
  // While the htpasswd file decides about the name, a new password and `disabled` are refused: a success would suggest
  // that the old password, or the user, can no longer log in.
  if (change.password && ports_.sources().file_has_line(name)) co_return no_effect("password");
  if (change.disabled == true && ports_.file.password_fingerprint(name)) co_return no_effect("disabled");
  // Such a user cannot become an administrator either, because the local user cannot log in.
  if (change.admin == true && ports_.sources().file_has_line(name)) co_return no_effect("admin");
  if (change.password) HANSA_CO_RETURN_IF_ERROR(check_may_set_password(ports_.catalog, actor));
  HANSA_CO_TRY(const Edit edit, co_await prepare(std::move(name), std::move(change), actor));
  HANSA_CO_TRY(const User changed, co_await apply(edit, actor));
  co_return describe(changed);
}

io::Task<Result<User>> Management::change_own_password(auth::Login login, Change change, accounts::Actor actor) {
  HANSA_CO_TRY(Edit edit, co_await prepare(login.identity.user, std::move(change), actor));
  // The change fails if the proven password has ended meanwhile, so that it cannot undo an administrator's reset.
  edit.login_stamp = login.password_fingerprint;
  co_return co_await apply(edit, actor);
}

io::Task<Result<answers::User>> Management::remove(std::string name, std::string version, accounts::Actor actor) {
  const Edit edit{.name = std::move(name), .change = {.version = std::move(version)}};
  User removed;
  const api::UserSources sources = ports_.sources();
  catalog::Planner planner = [&](const catalog::Planning& now) {
    return with_activity(plan_delete(now, edit, sources, removed), now, actor, "user_deleted", edit.name, "");
  };
  HANSA_CO_RETURN_IF_ERROR(co_await submit_to_end(ports_.catalog, std::move(planner)));
  record("user_deleted", actor, edit.name, "");
  co_await remove_ended_keys(edit.name, actor);
  co_return describe(removed);
}

// Removes the API keys that a new password or a deletion has ended. A failure is only logged, because logins already
// refuse these keys.
io::Task<void> Management::remove_ended_keys(const std::string& name, const accounts::Actor& actor) {
  std::vector<std::string> removed;
  const catalog::Planner planner = [&](const catalog::Planning& now) {
    return plan_remove_ended_keys(now, name, removed);
  };
  do {
    const auto done = co_await submit_to_end(ports_.catalog, planner);
    if (!done) {
      ports_.log.warn("failed to remove API keys that have ended", {{"user", name}, {"error", done.error().message}});
      co_return;
    }
    for (const std::string& id : removed) record("api_key_revoked", actor, id, name);
  } while (removed.size() == accounts::max_keys_per_edit);
}

io::Task<Result<void>> Management::follow_file(const PasswordHashes& hashes) {
  const accounts::Actor actor{.identity = {}, .address = "htpasswd file"};
  auto read = [&](catalog::Snapshot& view) { return edits_for_file(view, hashes); };
  HANSA_CO_TRY(std::vector<Edit> edits,
               co_await ports_.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(read)));
  Result<void> outcome;
  for (Edit& edit : edits) {
    edit.stamp = ports_.random.hex(stamp_bytes);
    // After an error that concerns only one user the loop goes on, so that the later users are still locked.
    if (const auto applied = co_await apply(edit, actor); !applied) {
      const ErrorCode code = applied.error().code;
      if (code == ErrorCode::unavailable || code == ErrorCode::ambiguous || code == ErrorCode::cancelled)
        co_return applied.error();
      outcome = applied.error();
      continue;
    }
    ports_.log.info(edit.change.disabled ? "disabled a local user whose htpasswd line is locked, removed or invalid"
                                         : "gave an imported user the new password of the htpasswd file",
                    {{"user", edit.name}});
    if ((co_await io::current_context()).cancelled()) co_return make_error(ErrorCode::cancelled, "the server stops");
  }
  co_return outcome;
}

io::Task<Result<answers::ImportedUsers>> Management::import_hashes(PasswordHashes hashes, accounts::Actor actor) {
  HANSA_CO_RETURN_IF_ERROR(check_may_set_password(ports_.catalog, actor));
  const api::UserSources sources = ports_.sources();
  auto read = [&](catalog::Snapshot& view) { return work_of_import(view, hashes, sources); };
  HANSA_CO_TRY(ImportWork work,
               co_await ports_.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(read)));
  const Error cancelled = make_error(ErrorCode::cancelled, "the import was cancelled");
  for (Edit& edit : work.changes) {
    edit.stamp = ports_.random.hex(stamp_bytes);
    if (auto changed = co_await apply(edit, actor); !changed) {
      co_return std::move(changed).error().with_context("the import stopped at \"" + edit.name + "\"");
    }
    if ((co_await io::current_context()).cancelled()) co_return cancelled;
  }
  for (Edit& edit : work.creations) edit.stamp = ports_.random.hex(stamp_bytes);
  for (const std::vector<Edit>& batch : batches_of(std::move(work.creations))) {
    std::string names;
    for (const Edit& edit : batch) strings::append_item(names, " ", edit.name);
    catalog::Planner planner = [&](const catalog::Planning& now) {
      return with_activity(plan_import(now, batch, sources), now, actor, "users_imported", names, "");
    };
    HANSA_CO_RETURN_IF_ERROR(co_await submit_to_end(ports_.catalog, std::move(planner)));
    for (const Edit& edit : batch) record("user_created", actor, edit.name, "imported");
    if ((co_await io::current_context()).cancelled()) co_return cancelled;
  }
  co_return work.names;
}

}  // namespace hansa::users
