// Who sends a request about namespaces, and what its handler may use.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/io/semaphore.h"
#include "catalog/recent_pulls.h"
#include "extensions/history/owners.h"
#include "extensions/namespaces/directory.h"
#include "extensions/namespaces/members.h"
#include "extensions/namespaces/repositories.h"
#include "extensions/namespaces/restrictions.h"
#include "registry/auth/authenticator.h"
#include "registry/auth/settings.h"
#include "registry/hooks.h"
#include "registry/maintenance/options.h"
#include "registry/maintenance/stats/counters.h"
#include "registry/permissions.h"
#include "registry/registry.h"

namespace hansa::namespaces {

class SpaceReport;
class StoredRestrictions;

// What the handlers need from the configuration. It is immutable, and a reload replaces it as a whole.
struct Configured {
  auth::AuthSettings logins;
  People people;
  Claims claims;
  CompileRestrictions compile;  // Refuses rules that the configuration cannot support.

  auth::Identity principal_of(const auth::Login& login) const;
  // Returns the role that `rules` give to the user or to one of its groups. Being an administrator does not count.
  auth::Role role_of(const auth::Login& login, const auth::NamespaceRules& rules) const;
};

// What the handlers use. All of it must outlive the requests.
struct Ports {
  catalog::Catalog& catalog;
  Directory& directory;
  StoredRestrictions& restrictions;
  const RobotUsage& robot_usage;
  io::Random& random;
  auth::Audit audit;
  history::Service* history;  // May be null.
  std::function<std::shared_ptr<const Configured>()> configured;
  const maintenance::Options& maintenance;
  io::Semaphore& previews;  // Limits the previews of retention, each of which evaluates all tags of a namespace.
  const SpaceReport& space;
  const registry::Hooks& hooks;
  catalog::RecentPulls& recent_pulls;
  const maintenance::Counters& pulls;
};

// The sender of a request: an admitted client, or auth::local_operator() on the admin socket.
class Caller {
 public:
  // Both must outlive the object.
  Caller(const auth::Admission& admission, const auth::Credentials& credentials)
      : admission_(admission), credentials_(credentials) {}

  const auth::Admission& admission() const { return admission_; }
  const auth::Credentials& credentials() const { return credentials_; }
  const auth::Identity& identity() const { return admission_.login.identity; }
  const std::string& address() const { return credentials_.address; }
  catalog::Author author() const { return registry::author_of(identity(), address()); }

  bool is_local_operator() const { return admission_.privileges.local; }
  bool is_admin() const { return admission_.privileges.admin; }
  // Returns true for a user's login or a key without scopes. A key with scopes may not change namespaces, because it
  // could create a robot or a member with the rights that its scopes withhold.
  bool may_change() const { return admission_.privileges.account; }
  // An administrator is an owner of every name, also of one that is not a namespace.
  auth::Role role_in(std::string_view name) const {
    return is_admin() ? auth::Role::owner : admission_.access.policy()->role_in(admission_.access.identity(), name);
  }
  bool may(auth::Action action, const oci::RepositoryName& repository) const {
    return admission_.access.may(action, repository);
  }

 private:
  const auth::Admission& admission_;
  const auth::Credentials& credentials_;
};

// A request of the REST API, without its fields. A handler fails like the parsers (requests.h), the planners (plans.h)
// and catalog::Catalog. Its arguments outlive its task.
struct Request {
  const Ports& ports;
  registry::Registry& registry;  // The one behind the distribution API.
  Caller caller;
  std::string name;  // The namespace in the path, or empty.
};

// Returns the narrowest visibility with which a namespace shows itself to the caller without a role. A credential with
// scopes sees only public ones, as it sees none by its owner's roles.
auth::Visibility visibility_needed_by(const Request& request);
// Fails with not_found unless a namespace can have the name in the path.
Result<void> check_is_name(const Request& request);
// Also fails with not_found unless the caller has a role in the namespace or its visibility includes the caller.
Result<void> check_visible(const Request& request);
// Also fails with denied unless the caller is an owner.
Result<void> check_owner(const Request& request);
// Fails with denied if the caller's credential cannot change namespaces.
Result<void> check_may_change(const Request& request);
// Fails like check_may_change(), and then like check_owner().
Result<void> check_may_manage(const Request& request);
// Records a change of the namespace or repository `name` in the audit log.
void audit(const Request& request, std::string_view name, const Change& change);

}  // namespace hansa::namespaces
