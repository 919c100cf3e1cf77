#include "extensions/history/caller.h"

#include "registry/permissions.h"

namespace hansa::history {

bool sees_history(const Caller& caller, const oci::RepositoryName& repository) {
  const auth::Access& who = caller.access;
  return who.may(auth::Action::read, repository) && (!who.identity().anonymous() || who.may_push(repository));
}

Result<void> require_history(const Caller& caller, const oci::RepositoryName& repository) {
  HANSA_RETURN_IF_ERROR(registry::require(caller.access, auth::Action::read, repository));
  if (sees_history(caller, repository)) return {};
  return make_error(ErrorCode::denied, Subject::repository, "log in to see the history of " + repository.text());
}

Result<bool> manages(const Manager& manager, catalog::Snapshot& view, const Caller& caller, std::string_view scope) {
  if (caller.admin) return true;
  return manager.is_owner(view, caller.access, scope);
}

}  // namespace hansa::history
