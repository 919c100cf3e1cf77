// The planners that change local users (catalog/plan/plan.h). Each commit writes the user together with the binding of
// its name, so it conflicts with any other edit of the user, with a login that takes the name, and with the start of a
// session or the creation of a key.
//
// They fail with not_found for an unknown user, with exists for a name that is taken, and with wrong_state for an
// outdated version or a change that would leave no administrator.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>

#include "catalog/plan/plan.h"
#include "extensions/accounts/api/user_sources.h"
#include "extensions/users/records.h"
#include "extensions/users/requests.h"

namespace hansa::users {

// A Change together with the hash and the random value that it needs, which a pure planner cannot compute.
struct Edit {
  std::string name;
  Change change = {};
  std::string password_hash = {};  // Of the new password, if there is one.
  std::string stamp = {};          // Random. It becomes the id of a new user, and each stamp that changes.
  std::string login_stamp = {};    // If set, the edit fails with unauthenticated unless the user still has it.
  // Set for a lock in the htpasswd file, which has already ended the logins of the user.
  bool may_end_last_administrator = false;

  bool imports_hash() const { return !password_hash.empty() && !change.password; }
};

// Returns the edit, without a stamp, that makes `user` agree with the htpasswd line of its name, or nullopt if they
// agree. A locked line, whose `hash` is empty, disables the user. Another hash replaces an imported one; if it cannot
// be imported or is only a fingerprint (password_file.h), it disables the user. A password that was set in Hansa stays.
std::optional<Edit> edit_for_line(const User& user, const std::string& hash);

// `result` receives the user as the commit stores it, or as it was before its deletion.
Result<catalog::Plan> plan_create(const catalog::Planning& planning, const Edit& edit, const api::UserSources& sources,
                                  User& result);
Result<catalog::Plan> plan_update(const catalog::Planning& planning, const Edit& edit, const api::UserSources& sources,
                                  User& result);
// Uses only the name and the version of `edit`.
Result<catalog::Plan> plan_delete(const catalog::Planning& planning, const Edit& edit, const api::UserSources& sources,
                                  User& result);

// Creates several users, who must not be administrators and must differ in accounts::keys::totals().
Result<catalog::Plan> plan_import(const catalog::Planning& planning, std::span<const Edit> edits,
                                  const api::UserSources& sources);

// Adds to `commit` that a user, also the last administrator, is suspended or resumed. The caller compares its key.
Result<void> put_suspended(catalog::Snapshot& view, User user, bool suspended, meta::Commit& commit);

// Removes some of the keys that a new password or a deletion has ended. `removed` receives their ids, and is empty if
// none is left.
Result<catalog::Plan> plan_remove_ended_keys(const catalog::Planning& planning, const std::string& name,
                                             std::vector<std::string>& removed);

// Fails if the name belongs to another source, or has keys from zot whose owner has not logged in yet.
Result<void> check_name_is_free(catalog::Snapshot& view, const std::string& name, const accounts::UserRecord& record,
                                const api::UserSources& sources);
Error no_such_user(const std::string& name);

}  // namespace hansa::users
