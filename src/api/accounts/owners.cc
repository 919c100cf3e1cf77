#include "api/accounts/owners.h"

#include <algorithm>

namespace hansa::api {

bool Owners::is_configured_provider(const std::string& origin) const {
  return std::ranges::count(sources_.openid_origins, origin) > 0;
}

Owners::Groups Owners::groups_for(const accounts::Credential<accounts::SessionRecord>& session) const {
  const accounts::SessionRecord& record = *session.record;
  bool valid = is_configured_provider(record.origin);
  if (record.origin == accounts::ldap_origin) valid = sources_.directory != nullptr;
  if (record.origin == accounts::htpasswd_origin) {
    valid = users_.password_fingerprint(record.user) == record.password_fingerprint;
  }
  return valid ? Groups(session.groups()) : std::nullopt;
}

io::Task<Result<Owners::Groups>> Owners::groups_for(const accounts::Credential<accounts::ApiKeyRecord>& key) {
  const std::string& origin = key.record->origin;
  const std::string& user = key.record->user;
  const bool any_origin = origin == accounts::zot_origin;
  if ((any_origin || origin == accounts::htpasswd_origin) && users_.password_fingerprint(user)) {
    co_return Groups(std::in_place);
  }
  if ((any_origin || origin == accounts::ldap_origin) && sources_.directory) {
    HANSA_CO_TRY(Groups groups, co_await ask_directory(user));
    if (groups) co_return groups;
  }
  // Identity providers and certificate authorities cannot be asked about a user who is not present.
  const bool may_exist =
      any_origin ? !sources_.openid_origins.empty() || sources_.certificates : is_configured_provider(origin);
  co_return may_exist ? Groups(key.groups()) : Groups();
}

io::Task<Result<Owners::Groups>> Owners::ask_directory(const std::string& user) {
  const io::BootTime now = clock_.boot();
  std::optional<Answer> earlier;
  {
    const MutexLock guard(mutex_);
    const auto found = answers_.find(user);
    if (found != answers_.end() && now - found->second.received < directory_answer_lifetime) {
      if (now - found->second.asked < directory_recheck_interval) co_return found->second.groups;
      found->second.asked = now;  // Other requests use the earlier answer while this one waits.
      earlier = found->second;
    }
  }
  Result<Groups> groups = co_await sources_.directory->groups_of(user);
  if (groups) {
    const MutexLock guard(mutex_);
    answers_[user] = {.groups = *groups, .received = now, .asked = now};
  } else if (earlier && groups.error().code != ErrorCode::cancelled) {
    log_.warn("failed to look up the owner of an API key; using the directory's earlier answer",
              {{"user", user}, {"error", groups.error().message}});
    co_return earlier->groups;
  }
  co_return groups;
}

}  // namespace hansa::api
