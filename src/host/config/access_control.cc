// Reads http.accessControl.
#include "host/config/auth.h"
#include "host/config/section.h"
#include "registry/auth/conditions.h"
#include "registry/auth/policy.h"

namespace hansa::config {
namespace {

auth::ActionSet read_actions(const Section& in, std::string_view key) {
  auth::ActionSet out;
  for (const auto& name : in.texts(key)) {
    if (const auto action = auth::parse_action(name)) {
      out.add(*action);
    } else {
      in.error(key,
               "\"" + name +
                   "\" is not an action; the actions are read, create, update, delete and detectManifestCollision");
    }
  }
  return out;
}

auth::Grant read_grant(const Section& in) {
  auth::Grant out{.users = in.texts("users"),
                  .groups = in.texts("groups"),
                  .actions = read_actions(in, "actions"),
                  .conditions = {}};
  for (const Section& item : in.objects("conditions")) {
    if (auto condition = auth::compile_condition(item.text("expression"), item.text("message"))) {
      out.conditions.push_back(std::move(*condition));
    } else {
      item.error("expression",
                 item.has("expression") ? condition.error().message : "is missing; set it to a CEL expression");
    }
  }
  return out;
}

auth::RepositoryPolicy read_repository(const std::string& pattern, const Section& in) {
  auth::RepositoryPolicy out{.pattern = pattern, .policies = {}, .default_actions = {}, .anonymous_actions = {}};
  for (const Section& grant : in.objects("policies")) out.policies.push_back(read_grant(grant));
  out.default_actions = read_actions(in, "defaultPolicy");
  out.anonymous_actions = read_actions(in, "anonymousPolicy");
  if (const auto valid = auth::check_repository_pattern(pattern); !valid)
    in.problems().error(in.path(), valid.error().message);
  return out;
}

}  // namespace

std::shared_ptr<const auth::ConfiguredPolicy> read_policy(const Section& file) {
  if (!file.has("http.accessControl")) return nullptr;
  const Section in = file.object("http.accessControl");
  auth::PolicyOptions options;
  const std::size_t before = in.problems().errors.size();
  if (const Value* repositories = in.find("repositories")) {
    for (const auto& [pattern, value] : repositories->fields) {
      if (value.fields.empty()) {
        in.warn("repositories." + pattern,
                "is empty, so only admins have access; zot ignores such a pattern, so remove it to get zot's behavior");
      }
      options.repositories.push_back(read_repository(pattern, in.object("repositories").entry(pattern)));
    }
  }
  options.admin = read_grant(in.object("adminPolicy"));
  if (options.admin.actions.has(auth::Action::detect_collision)) {
    in.warn("adminPolicy.actions", "detectManifestCollision has no effect on admins");
  }
  options.anonymous_catalog = !in.flag("disableAnonymousCatalog");
  if (const Value* groups = in.find("groups")) {
    for (const auto& [name, group] : groups->fields)
      options.groups[name] = in.object("groups").entry(name).texts("users");
  }
  options.metrics_users = in.texts("metrics.users");
  options.metrics_anonymous = read_actions(in, "metrics.anonymousPolicy").has(auth::Action::read);
  if (in.problems().errors.size() > before) return nullptr;
  auto policy = auth::ConfiguredPolicy::make(std::move(options));
  if (policy) return *policy;
  file.error("http.accessControl", policy.error().message);
  return nullptr;
}

}  // namespace hansa::config
