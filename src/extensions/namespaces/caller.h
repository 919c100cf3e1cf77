// Who sends a request about namespaces, and what its handler may use.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/io/semaphore.h"
#include "extensions/history/owners.h"
#include "extensions/namespaces/directory.h"
#include "extensions/namespaces/members.h"
#include "extensions/namespaces/repositories.h"
#include "extensions/namespaces/restrictions.h"
#include "registry/auth/authenticator.h"
#include "registry/auth/settings.h"
#include "registry/hooks.h"
#include "registry/maintenance/options.h"

namespace hansa::namespaces {

class SpaceReport;

// What one version of the configuration yields.
struct Configured {
  auth::AuthSettings logins;
  People people;
  Claims claims;
  CompileRestrictions compile;  // Refuses rules that the configuration cannot support.

  // Returns the role that `rules` give to the user or to one of its groups. Being an administrator does not count.
  auth::Role role_of(const auth::Login& login, const auth::NamespaceRules& rules) const;
};

// They must outlive all requests.
struct Ports {
  catalog::Catalog& catalog;
  Directory& directory;
  io::Random& random;
  auth::Audit audit;
  history::Service* history;  // May be null.
  std::function<std::shared_ptr<const Configured>()> configured;
  const maintenance::Options& maintenance;
  io::Semaphore& previews;  // Each evaluates all tags of a namespace.
  // Both are needed only for the requests about space.
  const SpaceReport* space = nullptr;
  const registry::Hooks* hooks = nullptr;
};

class Caller {
 public:
  Caller() = default;  // The admin socket, which may do everything.
  // Both must outlive the object.
  Caller(const auth::Admission& admission, const auth::Credentials& credentials)
      : admission_(&admission), credentials_(&credentials) {}

  bool is_shell() const { return admission_ == nullptr; }
  const auth::Admission& admission() const { return *admission_; }  // REQUIRES: !is_shell().
  auth::Credentials credentials() const { return is_shell() ? auth::Credentials() : *credentials_; }
  auth::Identity identity() const { return is_shell() ? auth::Identity() : admission_->login.identity; }
  std::string address() const { return is_shell() ? auth::admin_socket_address : credentials_->address; }
  catalog::Author author() const { return history::author_of(identity(), address()); }

  bool is_admin() const { return is_shell() || admission_->privileges.admin; }
  // Returns false for a key with scopes, which could make a robot or a member with the rights that they withhold.
  bool may_change() const { return is_shell() || admission_->privileges.account; }
  // For an administrator, the namespace need not exist.
  auth::Role role_in(std::string_view name) const {
    return is_admin() ? auth::Role::owner : admission_->access.policy()->role_in(admission_->access.identity(), name);
  }
  bool may(auth::Action action, const oci::RepositoryName& repository) const {
    return is_shell() || admission_->access.may(action, repository);
  }

 private:
  const auth::Admission* admission_ = nullptr;
  const auth::Credentials* credentials_ = nullptr;
};

// A request of the REST API, or its equivalent on the admin socket.
struct Request {
  const Ports& ports;
  Caller caller;
  std::string name = {};   // The namespace in the path, if any.
  std::string robot = {};  // Likewise.
  Json query = {};         // An object of strings.
  Json body = {};
};

// The JSON of docs/reference/openapi.yaml. Handlers check the caller's rights, and fail like the parsers (requests.h),
// the planners (plans.h) and catalog::Catalog. The request outlives the task.
using Answer = io::Task<Result<Json>>;

// Fails with not_found unless the caller has a role in the namespace or it is public.
Result<void> check_visible(const Request& request);
// Also fails with denied unless the caller is an owner.
Result<void> check_owner(const Request& request);
// Fails with denied if the caller's credential cannot change namespaces.
Result<void> check_may_change(const Caller& caller);
void audit(const Request& request, std::string_view name, const Change& change);

}  // namespace hansa::namespaces
