#include "extensions/namespaces/caller.h"

#include "registry/auth/outside_sources.h"

namespace hansa::namespaces {

auth::Identity Configured::principal_of(const auth::Login& login) const {
  const auto& file = logins.policy;
  return auth::principal_of(login, file ? file->groups_of(login.identity.user) : std::vector<std::string>());
}

auth::Role Configured::role_of(const auth::Login& login, const auth::NamespaceRules& rules) const {
  return rules.role_of(principal_of(login));
}

auth::Visibility visibility_needed_by(const Request& request) {
  const auth::Admission& admission = request.caller.admission();
  const bool has_scopes = admission.own_token || admission.login.rights != auth::Rights::configured;
  const bool is_logged_in = !has_scopes && auth::has_principal(admission.login, request.ports.directory.known());
  const bool reads_internal =
      auth::standing_of(request.ports.configured()->logins, admission.login, admission.access.identity())
          .reads_internal;
  return is_logged_in && reads_internal ? auth::Visibility::logged_in : auth::Visibility::everyone;
}

Result<void> check_is_name(const Request& request) {
  if (!is_name(request.name)) return no_such_namespace(request.name);
  return {};
}

Result<void> check_visible(const Request& request) {
  HANSA_RETURN_IF_ERROR(check_is_name(request));
  if (request.caller.role_in(request.name) != auth::Role::none) return {};
  const auth::TablePtr table = request.ports.directory.known();
  const auth::NamespaceRules* const rules = table ? table->find(request.name) : nullptr;
  if (rules != nullptr && rules->visibility() >= visibility_needed_by(request)) return {};
  return no_such_namespace(request.name);
}

Result<void> check_owner(const Request& request) {
  HANSA_RETURN_IF_ERROR(check_visible(request));
  if (request.caller.role_in(request.name) == auth::Role::owner) return {};
  return make_error(ErrorCode::denied, Subject::request, "only an owner of the namespace may do this");
}

Result<void> check_may_change(const Request& request) {
  if (request.caller.may_change()) return {};
  return make_error(ErrorCode::denied, Subject::request,
                    "only a user's login or an API key without scopes may change namespaces");
}

Result<void> check_may_manage(const Request& request) {
  HANSA_RETURN_IF_ERROR(check_may_change(request));
  return check_owner(request);
}

void audit(const Request& request, std::string_view name, const Change& change) {
  const auth::Identity identity = request.caller.identity();
  request.ports.audit.record({.action = change.action,
                              .user = identity.user,
                              .method = identity.method,
                              .client = request.caller.address(),
                              .object = std::string(name),
                              .detail = change.line()});
}

}  // namespace hansa::namespaces
