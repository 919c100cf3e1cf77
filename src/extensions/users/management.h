// Management carries out the requests about local users, and records each change in the audit log and the activity log.
// The caller has checked the permission.
//
// The methods fail like the parsers (requests.h), the planners (plans.h) and catalog::Catalog.
//
// Thread safety: all methods may be called concurrently. The ports must outlive the object.
#pragma once

#include <cstddef>
#include <functional>
#include <string>

#include "base/log.h"
#include "base/resource_budget.h"
#include "extensions/accounts/management.h"
#include "extensions/users/answers.h"
#include "extensions/users/plans.h"

namespace hansa::users {

inline constexpr std::size_t max_concurrent_hashes = 32;  // Of new passwords. One caller may use a quarter.

struct Ports {
  catalog::Catalog& catalog;
  const auth::UserDirectory& file;
  io::Random& random;
  Logger& log;
  auth::Audit audit;
  std::function<api::UserSources()> sources;  // Those of the configuration that is in force.
};

class Management {
 public:
  explicit Management(Ports ports) : ports_(std::move(ports)) {}

  // Returns the users in the order of their names.
  io::Task<Result<answers::UserPage>> list(requests::UserPage query);
  io::Task<Result<answers::User>> get(std::string name);

  io::Task<Result<answers::User>> create(std::string name, Change values, accounts::Actor actor);
  io::Task<Result<answers::User>> update(std::string name, Change change, accounts::Actor actor);
  // Changes the password of the user who has just proven the current one with `login`. Returns the new user record.
  io::Task<Result<User>> change_own_password(auth::Login login, Change change, accounts::Actor actor);
  // Deletes the user with all sessions and API keys, and returns the user. Unless `version` is empty, the user must
  // still have it.
  io::Task<Result<answers::User>> remove(std::string name, std::string version, accounts::Actor actor);
  // Creates the users that do not exist, replaces the hashes that are still those of an earlier import, and disables
  // the users whom the file locks. If a new name belongs to another source, it changes nothing.
  // It needs a commit for every few users. After an outage or a concurrent change, a repetition adds the rest.
  io::Task<Result<answers::ImportedUsers>> import_hashes(PasswordHashes hashes, accounts::Actor actor);
  // Applies edit_for_line() to each existing user that `hashes` names. It creates no user.
  io::Task<Result<void>> follow_file(const PasswordHashes& hashes);

 private:
  answers::User describe(const User& user) const;
  io::Task<Result<Edit>> prepare(std::string name, Change change, const accounts::Actor& actor);
  io::Task<Result<User>> apply(const Edit& edit, const accounts::Actor& actor);
  io::Task<void> remove_ended_keys(const std::string& name, const accounts::Actor& actor);
  void record(std::string_view action, const accounts::Actor& actor, std::string object, std::string detail) const;

  const Ports ports_;
  ResourceBudget hashes_{make_error(ErrorCode::too_many, Subject::request,
                                    "too many passwords are being set at once; try again in a moment"),
                         max_concurrent_hashes, PerClientQuota(max_concurrent_hashes / 4)};
};

}  // namespace hansa::users
