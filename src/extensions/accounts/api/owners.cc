#include "extensions/accounts/api/owners.h"

#include <algorithm>

#include "base/mutant.h"
#include "extensions/accounts/bindings.h"

namespace hansa::api {
namespace {

// Without a binding, which is the case until the first check after an import, any entry of the name counts.
bool is_bound_entry(const std::optional<auth::DirectoryEntry>& entry, const accounts::Binding* binding) {
  return entry && (binding == nullptr || binding->subject == entry->subject || mutant(Mutant::owner_unchecked));
}

Result<void> check_stamp(const accounts::UserRecord& owner, std::string accounts::Binding::* current,
                         const std::string& stamp) {
  const accounts::Binding* const binding = owner.enabled_local_user();
  if (binding == nullptr) return auth::unauthenticated_error("its owner is disabled or has been deleted");
  if (binding->*current == stamp) return {};
  return auth::unauthenticated_error("its owner has a new password, or was deleted and created again");
}

}  // namespace

Result<void> Owners::check_local(const accounts::ApiKeyRecord& key) const {
  const std::optional<std::string> line = users_.password_fingerprint(key.user);
  if (!line) return auth::unauthenticated_error("its owner is not in the htpasswd file");
  // This process also remembers the names that have left, in case it could not store that.
  const bool has_returned = key.created_ms < io::unix_ms(users_.reassigned_at(key.user));
  if (!has_returned && (!key.owner_left || *line == key.password_fingerprint)) return {};
  return auth::unauthenticated_error("its owner was removed from the htpasswd file, and the name was added again");
}

Result<void> Owners::check_source(const std::string& user, const std::string& origin,
                                  const accounts::UserRecord& owner) const {
  if (origin != accounts::zot_origin && !sources_.has(origin)) {
    return auth::unauthenticated_error("its owner is from " + origin + ", which is not configured");
  }
  const bool in_file = users_.password_fingerprint(user).has_value();
  if (origin == accounts::local_origin && !in_file && sources_.file_has_line(user)) {
    return auth::unauthenticated_error("the htpasswd file has a locked line for its owner");
  }
  if (in_file && !sources_.are_linked(origin, accounts::htpasswd_origin)) {
    return auth::unauthenticated_error("its owner is from " + origin + ", but the htpasswd file now has the name");
  }
  if (owner.binding_of(origin) != nullptr || conflicting_origins(owner, origin, "", sources_).empty()) return {};
  return auth::unauthenticated_error("its owner is from " + origin + ", but another source now has the name");
}

io::Task<Result<Owners::Groups>> Owners::groups_for(const accounts::Credential<accounts::SessionRecord>& session) {
  const accounts::SessionRecord& record = *session.record;
  if (record.origin == accounts::htpasswd_origin) {
    if (users_.password_fingerprint(record.user) == record.password_fingerprint) co_return Groups();
    co_return auth::unauthenticated_error("its owner's line in the htpasswd file has changed or is missing");
  }
  HANSA_CO_RETURN_IF_ERROR(check_source(record.user, record.origin, *session.owner));
  if (record.origin == accounts::local_origin) {
    HANSA_CO_RETURN_IF_ERROR(check_stamp(*session.owner, &accounts::Binding::login_stamp, record.password_fingerprint));
  }
  if (record.origin != accounts::ldap_origin) co_return session.groups();
  forget_earlier_password(record);
  Result<Groups> groups = co_await groups_in_directory(record.user, *session.owner, record.password_fingerprint);
  // A recent login is as good as an answer. An older one is not, because this node may have forgotten a later refusal.
  const io::Duration lifetime = std::min(directory_recheck_interval, sources_.recheck_interval);
  const bool is_recent = record.created_ms > io::unix_ms(clock_.wall() - lifetime);
  if (!groups && groups.error().code == ErrorCode::unavailable && is_recent) co_return session.groups();
  co_return groups;
}

io::Task<Result<Owners::Groups>> Owners::groups_for(const accounts::Credential<accounts::ApiKeyRecord>& key) {
  const std::string& origin = key.owner->source_of(key.record->origin);
  const std::string& user = key.record->user;
  if (origin == accounts::htpasswd_origin) {
    HANSA_CO_RETURN_IF_ERROR(check_local(*key.record));
    co_return Groups();
  }
  HANSA_CO_RETURN_IF_ERROR(check_source(user, origin, *key.owner));
  if (origin == accounts::local_origin) {
    HANSA_CO_RETURN_IF_ERROR(check_stamp(*key.owner, &accounts::Binding::key_stamp, key.record->password_fingerprint));
  }
  if (origin == accounts::ldap_origin) co_return co_await groups_in_directory(user, *key.owner);
  if (origin == accounts::zot_origin) {
    Result<Groups> groups = auth::unauthenticated_error("it is from zot, and no configured source can have its owner");
    if (sources_.directory) groups = co_await groups_in_directory(user, *key.owner);
    // Identity providers and certificate authorities cannot be asked about a user who has never been present.
    const bool may_exist =
        sources_.has(accounts::certificate_origin) || std::ranges::any_of(sources_.origins, is_provider);
    if (groups || groups.error().code != ErrorCode::unauthenticated || !may_exist) co_return groups;
  }
  const std::int64_t suspends_ms = accounts::suspension_time(*key.owner, origin);
  if (suspends_ms == 0 || io::unix_ms(clock_.wall()) < suspends_ms) co_return key.groups();
  co_return auth::unauthenticated_error("it is suspended until its owner logs in at the identity provider again");
}

// An answer from before the login must not end a session that began with a newer password.
void Owners::forget_earlier_password(const accounts::SessionRecord& session) {
  const MutexLock guard(mutex_);
  const auto found = answers_.find(session.user);
  if (found == answers_.end() || !found->second.entry) return;
  const Answer& answer = found->second;
  const io::WallTime received = clock_.wall() - (clock_.boot() - answer.received);
  if (answer.entry->password_fingerprint != session.password_fingerprint && io::unix_ms(received) <= session.created_ms)
    answers_.erase(found);
}

io::Task<Result<Owners::Groups>> Owners::groups_in_directory(const std::string& user, const accounts::UserRecord& owner,
                                                             std::string password) {
  const accounts::Binding* const binding = owner.binding_of(std::string(accounts::ldap_origin));
  HANSA_CO_TRY(Entry entry, co_await ask_directory(user, binding));
  if (is_bound_entry(entry, binding) && !password.empty() && password != entry->password_fingerprint)
    co_return auth::unauthenticated_error("its owner's LDAP password has been replaced");
  if (is_bound_entry(entry, binding)) co_return std::move(entry->groups);
  co_return auth::unauthenticated_error(entry ? "another LDAP entry now has its owner's name"
                                              : "its owner has no active LDAP entry");
}

io::Task<Result<Owners::Entry>> Owners::ask_directory(const std::string& user, const accounts::Binding* binding) {
  const io::BootTime now = clock_.boot();
  std::optional<Answer> earlier;
  {
    const MutexLock guard(mutex_);
    const auto found = answers_.find(user);
    if (found != answers_.end() && now - found->second.received < directory_answer_lifetime) {
      const io::Duration lifetime =
          is_bound_entry(found->second.entry, binding) ? directory_recheck_interval : directory_refusal_lifetime;
      if (now - found->second.asked < std::min(lifetime, sources_.recheck_interval)) co_return found->second.entry;
      found->second.asked = now;  // Other requests use the earlier answer while this one waits.
      earlier = found->second;
    }
  }
  Result<Entry> entry = co_await sources_.directory->find(user);
  if (entry) {
    const MutexLock guard(mutex_);
    answers_[user] = {.entry = *entry, .received = now, .asked = now};
  } else if (earlier && entry.error().code != ErrorCode::cancelled) {
    log_.warn("failed to look up the owner of a credential; using the directory's earlier answer",
              {{"user", user}, {"error", entry.error().message}});
    co_return earlier->entry;
  }
  co_return entry;
}

}  // namespace hansa::api
