#include "extensions/sites/state/local_records.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "catalog/plan/plan_namespace.h"
#include "catalog/query/history.h"
#include "extensions/namespaces/records.h"
#include "extensions/namespaces/repositories.h"
#include "extensions/users/records.h"

namespace hansa::sites {
namespace {

using accounts::UserRecord;

// The values of one record. Each is null if the record is absent.
struct RecordUpdate {
  const std::string& key;
  Json stored;  // At this site.
  Json former;  // The effective value of the previous entry.
  Json wanted;
  bool disabled_here = false;
};

template <class Record>
Result<Record> record_from(const Json& value) {
  return value.is_null() ? Result<Record>(Record{}) : catalog::decode<Record>(format_json(value));
}

void recount(std::uint64_t& total, std::size_t before, std::size_t after) {
  total = std::max<std::uint64_t>(total + after, before) - before;
}

// The primary has checked the limits of the totals.
Result<void> change_account(AccessEdit& edit, const std::string& key,
                            const std::function<Result<void>(UserRecord&)>& change) {
  HANSA_TRY(const UserRecord before, edit.get_record<UserRecord>(key));
  UserRecord account = before;
  HANSA_RETURN_IF_ERROR(change(account));
  const std::string totals_key = accounts::keys::totals_of_user_key(key);
  HANSA_TRY(auto totals, edit.get_record<accounts::TotalsRecord>(totals_key));
  recount(totals.sessions, before.sessions.size(), account.sessions.size());
  recount(totals.api_keys, before.api_keys.size(), account.api_keys.size());
  recount(totals.bindings, before.bindings.size(), account.bindings.size());
  HANSA_RETURN_IF_ERROR(edit.put_record(totals_key, totals));
  // The groups of imported keys may arrive before the keys.
  const bool is_empty = account.sessions.empty() && account.api_keys.empty() && account.bindings.empty() &&
                        !account.groups.contains(std::string(accounts::zot_origin));
  return is_empty ? edit.put(key, nullptr) : edit.put_record(key, account);
}

Result<void> end_sessions(AccessEdit& edit, UserRecord& account, const std::string& origin) {
  for (const std::string& id : std::vector(account.sessions)) {
    HANSA_TRY(const Json session, edit.peek(accounts::keys::session(id)));
    if (json_string(session, "origin") != origin) continue;
    HANSA_RETURN_IF_ERROR(edit.put(accounts::keys::session(id), nullptr));
    std::erase(account.sessions, id);
  }
  return {};
}

Result<void> unbind(AccessEdit& edit, UserRecord& account, const std::string& origin) {
  account.bindings.erase(origin);
  account.groups.erase(origin);
  return end_sessions(edit, account, origin);
}

// A name that a user has claimed by a login at this site goes to the one to whom the primary has given it.
Result<void> unbind_all_but(AccessEdit& edit, UserRecord& account, const Json& identity) {
  for (const auto& [origin, binding] : std::map(account.bindings)) {
    if (origin != accounts::local_origin && !json_member(identity, "bindings").contains(origin))
      HANSA_RETURN_IF_ERROR(unbind(edit, account, origin));
  }
  return {};
}

Result<void> write_user(AccessEdit& edit, const RecordUpdate& update) {
  HANSA_TRY(const auto stored, record_from<users::User>(update.stored));
  HANSA_TRY(auto user, record_from<users::User>(update.wanted));
  user.disabled = user.disabled || update.disabled_here;
  // Each site extends the stamp, so that a session which has ended here never becomes valid again.
  const bool ends_logins = user.login_stamp != json_string(update.former, "loginStamp") || user.id != stored.id ||
                           (user.disabled && !stored.disabled);
  user.login_stamp =
      ends_logins ? user.login_stamp + accounts::site_stamp_separator + edit.planning().operation : stored.login_stamp;
  if (user.administers() != stored.administers()) {
    const std::string key(users::administrators_key);
    HANSA_TRY(auto administrators, edit.get_record<users::Administrators>(key));
    recount(administrators.count, stored.administers(), user.administers());
    HANSA_RETURN_IF_ERROR(edit.put_record(key, administrators));
  }
  HANSA_RETURN_IF_ERROR(update.wanted.is_null() ? edit.put(update.key, nullptr) : edit.put_record(update.key, user));
  const std::string account_key = accounts::keys::user(name_in(update.key));
  return change_account(edit, account_key, [&](UserRecord& account) -> Result<void> {
    const std::string origin(accounts::local_origin);
    if (update.wanted.is_null()) return unbind(edit, account, origin);
    if (update.stored.is_null() && !account.bindings.empty()) {
      HANSA_TRY(const Entry identity, edit.entry(account_key));
      HANSA_RETURN_IF_ERROR(unbind_all_but(edit, account, identity.effective()));
    }
    account.bindings[origin] = {
        .subject = user.id, .disabled = user.disabled, .login_stamp = user.login_stamp, .key_stamp = user.key_stamp};
    account.groups[origin] = user.groups;
    if (user.admin) account.groups[origin].emplace_back(users::administrators_group);
    return ends_logins ? end_sessions(edit, account, origin) : Result<void>();
  });
}

Result<void> write_identity(AccessEdit& edit, const RecordUpdate& update) {
  HANSA_TRY(const auto former, record_from<UserRecord>(update.former));
  HANSA_TRY(const auto wanted, record_from<UserRecord>(update.wanted));
  if (update.former == update.wanted) return {};
  return change_account(edit, update.key, [&](UserRecord& account) -> Result<void> {
    for (const auto& [origin, binding] : former.bindings) {
      if (!wanted.bindings.contains(origin)) HANSA_RETURN_IF_ERROR(unbind(edit, account, origin));
    }
    for (const auto& [origin, binding] : wanted.bindings) {
      const accounts::Binding* const own = account.binding_of(origin);
      if (own != nullptr && own->subject != binding.subject) HANSA_RETURN_IF_ERROR(unbind(edit, account, origin));
      if (own == nullptr) HANSA_RETURN_IF_ERROR(unbind_all_but(edit, account, update.wanted));
      if (binding.withdrawn) HANSA_RETURN_IF_ERROR(end_sessions(edit, account, origin));
      accounts::Binding& merged = account.bindings[origin];
      merged.subject = binding.subject;
      merged.withdrawn = binding.withdrawn || (merged.withdrawn && binding.confirmed_ms <= merged.confirmed_ms);
      merged.confirmed_ms = std::max(merged.confirmed_ms, binding.confirmed_ms);
    }
    for (const auto& [origin, groups] : former.groups) account.groups.erase(origin);
    for (const auto& [origin, groups] : wanted.groups) account.groups[origin] = groups;
    account.imported_origin = wanted.imported_origin;
    account.unbound_since_ms = wanted.unbound_since_ms;
    return {};
  });
}

// Keys arrive in any order, but a revocation expects a key to precede those that it has created.
Result<void> list_key(AccessEdit& edit, UserRecord& account, const accounts::ApiKeyRecord& key) {
  auto position = account.api_keys.end();
  for (; position != account.api_keys.begin(); --position) {
    HANSA_TRY(const Json other, edit.peek(accounts::keys::api_key(*(position - 1))));
    if (std::cmp_less_equal(json_number(other, "created"), key.created_ms)) break;
  }
  account.api_keys.insert(position, key.id);
  return {};
}

Result<void> write_api_key(AccessEdit& edit, const RecordUpdate& update) {
  HANSA_TRY(const auto stored, record_from<accounts::ApiKeyRecord>(update.stored));
  if (update.wanted.is_null()) {
    HANSA_RETURN_IF_ERROR(edit.put(update.key, nullptr));
    if (!stored.imported) HANSA_RETURN_IF_ERROR(edit.put(accounts::keys::key_hash(stored.hash), nullptr));
    return change_account(edit, accounts::keys::user(stored.user), [&](UserRecord& account) -> Result<void> {
      std::erase(account.api_keys, stored.id);
      return {};
    });
  }
  HANSA_TRY(auto key, record_from<accounts::ApiKeyRecord>(update.wanted));
  key.last_used_ms = stored.last_used_ms;
  key.suspended = key.suspended || update.disabled_here;
  if (stored.owner_left && !json_flag(update.former, "ownerLeft")) {  // It has left the htpasswd file of this site.
    key.owner_left = true;
    key.password_fingerprint = stored.password_fingerprint;
  }
  HANSA_RETURN_IF_ERROR(edit.put_record(update.key, key));
  if (!update.stored.is_null()) return {};
  accounts::KeyHashRecord link;
  link.id = key.id;
  HANSA_RETURN_IF_ERROR(edit.put_record(accounts::keys::key_hash(key.hash), link));
  return change_account(edit, accounts::keys::user(key.user),
                        [&](UserRecord& account) { return list_key(edit, account, key); });
}

Result<void> write_robot(AccessEdit& edit, const RecordUpdate& update) {
  if (update.wanted.is_null()) return edit.put(update.key, nullptr);
  HANSA_TRY(auto robot, record_from<accounts::RobotRecord>(update.wanted));
  robot.disabled = robot.disabled || update.disabled_here;
  return edit.put_record(update.key, robot);
}

Result<bool> has_content_under(catalog::Snapshot& view, const std::string& name) {
  HANSA_TRY(const auto repositories, namespaces::repositories_in(view, name, "", 1));
  HANSA_TRY(const std::uint64_t kept, catalog::History(view).kept_weight(name));
  return !repositories.empty() || kept != 0;
}

Result<void> check_take_over(AccessEdit& edit, const RecordUpdate& update) {
  if (!update.stored.is_null() || json_flag(update.wanted, "takesOver")) return {};
  HANSA_TRY(const auto pairing, edit.pairing());
  if (!pairing || pairing->self.replaces) return {};
  HANSA_TRY(const bool has_content, has_content_under(edit.planning().view, name_in(update.key)));
  if (!has_content) return {};
  return make_error(ErrorCode::wrong_state,
                    fmt::format("it would take over repositories of the secondary; at the primary, run either `hansa "
                                "namespaces update {0} --confirm` or `hansa namespaces delete {0} --purge`",
                                name_in(update.key)));
}

Result<void> require_no_content(catalog::Snapshot& view, const std::string& name) {
  HANSA_TRY(const bool has_content, has_content_under(view, name));
  // Tombstones outlast a purge, so the next namespace cannot open before that has made them all unrestorable.
  HANSA_TRY(const auto below, view.range("grave/" + name + "/", "", 1));
  HANSA_TRY(const auto at_top, view.range("grave/" + name + "@", "", 1));
  if (!has_content && below.empty() && at_top.empty()) return {};
  return make_error(ErrorCode::wrong_state,
                    fmt::format("an earlier namespace of this name still has content; at the secondary, run `hansa "
                                "namespaces delete {} --with-repositories --purge --confirm`",
                                name));
}

// A namespace is only closed here. Its removal needs it to be empty, and is left to namespaces::settle_pending().
Result<void> write_namespace(AccessEdit& edit, const RecordUpdate& update, bool was_shared) {
  const std::string name = name_in(update.key);
  HANSA_TRY(const auto stored, record_from<namespaces::Namespace>(update.stored));
  HANSA_TRY(auto record, record_from<namespaces::Namespace>(update.wanted.is_null() ? update.stored : update.wanted));
  if (update.wanted.is_null()) {
    record.members.clear();
    record.is_public = false;
    if (!record.is_deleted()) record.deleted_ms = std::max<std::int64_t>(edit.now_ms(), 1);
  } else if (was_shared && !update.stored.is_null() && record.created_ms != stored.created_ms) {
    HANSA_RETURN_IF_ERROR(require_no_content(edit.planning().view, name));
  }
  if (record.is_deleted() != stored.is_deleted())
    HANSA_RETURN_IF_ERROR(edit.set_mark(namespaces::keys::pending_prefix, name, record.is_deleted()));
  HANSA_RETURN_IF_ERROR(edit.set_mark("", catalog::open_marker_key(name), !record.is_deleted()));
  return edit.put_record(update.key, record);
}

}  // namespace

Result<void> write_local_records(AccessEdit& edit, const Entry& former, const Entry& entry) {
  RecordUpdate update{.key = entry.key, .stored = {}, .former = former.effective(), .wanted = entry.effective()};
  HANSA_TRY(update.stored, edit.get(entry.key));
  HANSA_TRY(update.disabled_here, edit.has_mark(disabled_prefix, entry.key));
  // Unlike the name of a user or a robot, the id of a key does not return.
  if (entry.kind() == Shared::api_key && update.wanted.is_null())
    HANSA_RETURN_IF_ERROR(edit.set_mark(disabled_prefix, entry.key, false));
  if (update.stored.is_null() && update.wanted.is_null()) return {};
  switch (entry.kind()) {
    case Shared::user: return write_user(edit, update);
    case Shared::identity: return write_identity(edit, update);
    case Shared::name_space:
      if (entry.versions != former.versions) HANSA_RETURN_IF_ERROR(check_take_over(edit, update));
      return write_namespace(edit, update, !former.versions.empty() || update.stored.contains("deleted"));
    case Shared::robot: return write_robot(edit, update);
    case Shared::api_key: return write_api_key(edit, update);
    case Shared::trusted_key: return edit.put(entry.key, update.wanted);
    case Shared::no: break;
  }
  return {};
}

}  // namespace hansa::sites
