// Reads http.accessControl.
#include "base/oci/glob.h"
#include "base/strings.h"
#include "host/config/auth.h"
#include "registry/auth/conditions.h"
#include "registry/auth/policy.h"

namespace hansa::config {
namespace {

auth::ActionSet to_actions(const Setting& key) {
  auth::ActionSet out;
  for (const auto& name : key.texts()) {
    if (const auto action = auth::parse_action(name)) {
      out.add(*action);
    } else {
      key.error("\"" + name +
                "\" is not an action; the actions are read, create, update, delete and detectManifestCollision");
    }
  }
  return out;
}

void read_grant(const Keys& in, bool of_admins, auth::Grant& out) {
  in.bind(out.users, "users", "", "Users to which the policy applies");
  in.bind(out.groups, "groups", "", "Groups to which the policy applies");
  const char* help = of_admins ? "Allowed actions: read, create, update, delete"
                               : "Allowed actions: read, create, update, delete, detectManifestCollision";
  in.bind(out.actions, "actions", "", help, to_actions, Type::texts)
      .warn_if(of_admins && out.actions.has(auth::Action::detect_collision),
               "detectManifestCollision has no effect on admins");
  for (const Keys& item : in.list("conditions", "Conditions that must all be true").entries()) {
    const Setting expression = item.declare(Type::text, "expression", "", "CEL expression over the variable req");
    const Setting message =
        item.declare(Type::text, "message", "", "Reason shown to a client that the condition refuses");
    if (auto condition = auth::compile_condition(expression.text(), message.text())) {
      out.conditions.push_back(std::move(*condition));
    } else {
      expression.error(expression.present() ? condition.error().message : "is missing; set it to a CEL expression");
    }
  }
  if (out.users.empty() && out.groups.empty() && (!of_admins || !in.canonical().empty())) {
    in.warn("has no effect without users or groups; name some, or remove it");
  }
}

auth::RepositoryPolicy read_repository(const std::string& pattern, const Keys& in) {
  auth::RepositoryPolicy out{.pattern = pattern, .policies = {}, .default_actions = {}, .anonymous_actions = {}};
  if (in.size() == 0) {
    in.warn("is empty, so only admins have access; zot ignores such a pattern, so remove it to get zot's behavior");
  }
  for (const Keys& grant : in.list("policies", "Permissions of specific users and groups").entries()) {
    read_grant(grant, /*of_admins=*/false, out.policies.emplace_back());
  }
  in.bind(out.default_actions, "defaultPolicy", "", "Actions allowed to every authenticated user", to_actions,
          Type::texts);
  in.bind(out.anonymous_actions, "anonymousPolicy", "", "Actions allowed to unauthenticated clients", to_actions,
          Type::texts);
  if (const auto valid = auth::check_repository_pattern(pattern); !valid) in.error(valid.error().message);
  warn_if_unmatchable(in, oci::Glob::compile(strings::replace_all(pattern, "${username}", "*")));
  return out;
}

}  // namespace

std::shared_ptr<const auth::ConfiguredPolicy> read_policy(const Keys& in) {
  auth::PolicyOptions out;
  const std::size_t before = in.problems().errors.size();
  const Keys repositories =
      in.map("repositories", "Permissions by repository pattern; the longest matching pattern applies",
             "Permissions for one pattern");
  for (const auto& [pattern, entry] : repositories.named_entries()) {
    out.repositories.push_back(read_repository(pattern, entry));
  }
  read_grant(in.section("adminPolicy", "Permissions that apply to all repositories"), /*of_admins=*/true, out.admin);
  in.bind(out.anonymous_catalog, "disableAnonymousCatalog", "false",
          "Require a login for /v2/_catalog; anonymous pulls are not affected", to_opposite, Type::boolean);
  for (const auto& [name, group] : in.map("groups", "Groups of users by name", "One group").named_entries()) {
    group.bind(out.groups[name], "users", "", "Users in the group");
  }
  const Keys metrics = in.section("metrics", "Access to the metrics");
  metrics.bind(out.metrics_users, "users", "", "Users that may read the metrics");
  const auto allows_read = [](const Setting& key) { return to_actions(key).has(auth::Action::read); };
  metrics.bind(out.metrics_anonymous, "anonymousPolicy", "", "With the action read, any client may read the metrics",
               allows_read, Type::texts);
  if (!in.present() || in.problems().errors.size() > before) return nullptr;
  auto policy = auth::ConfiguredPolicy::make(std::move(out));
  if (policy) return *policy;
  in.error(policy.error().message);
  return nullptr;
}

}  // namespace hansa::config
