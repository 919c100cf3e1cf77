// People finds out which source and subject a name means at present (ADR 57).
//
// Thread safety: all methods may be called concurrently. The references must outlive the object, and the arguments of a
// method its task.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "extensions/accounts/api/user_sources.h"
#include "extensions/accounts/bindings.h"
#include "extensions/namespaces/edits.h"
#include "extensions/namespaces/workload_roles.h"

namespace hansa::namespaces {

// The subjects that the robots of a request get if it creates them, by user name.
using DeclaredRobots = std::map<std::string, std::string>;

class People {
 public:
  People(catalog::Catalog& catalog, const auth::UserDirectory& file, api::UserSources sources, Issuers issuers);

  const Issuers& issuers() const { return issuers_; }
  const std::vector<std::string>& user_sources() const { return sources_.origins; }
  std::vector<std::string> group_sources() const;

  // Returns the user as a login would, with the groups of the latest one. `source` may be empty. It reads the view
  // without a barrier. Fails with invalid, and names `field` or `source_field`, unless there is exactly one such user.
  io::Task<Result<auth::Login>> find(const std::string& name, std::string source, const std::string& field,
                                     const std::string& source_field) const;
  // Returns why every login of a user from find() is refused, or empty text.
  Result<std::string> refusal_of(const auth::Login& login) const;
  // Returns the member with the source and subject that its name has now, or as pending if it names a source that has
  // no such user. Fails like find(), and for an unknown robot, a stale member or a group without a known source.
  io::Task<Result<Member>> resolve(const MemberEdit& edit, const DeclaredRobots& declared) const;
  // Returns true if the user or robot that was added no longer has the name, or if its source is not configured.
  Result<bool> is_stale(catalog::Snapshot& view, const Member& member) const;

 private:
  catalog::Catalog& catalog_;
  const auth::UserDirectory& file_;
  const api::UserSources sources_;  // Each issuer is an origin of its own.
  const Issuers issuers_;
};

}  // namespace hansa::namespaces
