// The answers of `hansa namespaces`, `robots`, `apply` and `can-i`. See base/answer.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"
#include "base/json_schema.h"
#include "cluster/status/space_answers.h"
#include "extensions/namespaces/edits.h"

namespace hansa::answers {

struct NamespaceQuota {
  std::optional<std::uint64_t> max_bytes = {};
};
void for_fields(Is<NamespaceQuota> auto& self, auto field) {
  field.sparse("maxBytes", self.max_bytes);
}

// The rules of the fields that requests have too.
inline constexpr FieldRules namespace_visibility_rules{.about = "Internal lets everyone pull who is logged in.",
                                                       .choices = "private internal public"};
inline constexpr FieldRules managed_by_rules{
    .about = "The file that manages it with `hansa apply`. Empty or absent if none does.",
    .format = FieldFormat::text,
    .max = namespaces::max_managed_by_bytes};
inline constexpr FieldRules namespace_quota_rules{.about = "Only administrators change it.",
                                                  .shape = shape_of<NamespaceQuota>};
inline constexpr FieldRules namespace_retention_rules{
    .about = "Policies as in storage.retention. Patterns are relative to the namespace.",
    .shape = shape_of<std::vector<std::map<std::string, Json>>>};
inline constexpr FieldRules namespace_policy_rules{
    .about = "Rules as in extensions.policy. Patterns are relative to the namespace.",
    .shape = namespace_retention_rules.shape};
inline constexpr FieldRules member_role_rules{.choices = "reader writer maintainer owner"};
inline constexpr FieldRules robot_role_rules{.choices = "reader writer maintainer"};
inline constexpr FieldRules robot_scopes_rules{
    .about = "Each is repository:PATTERN:ACTIONS, as for an API key. They only restrict. An empty list means no limit.",
    .max = accounts::max_scopes};

struct NamespaceSummary {
  std::string name = {};
  std::string visibility = {};
  std::string description = {};
  std::string role = {};
  bool public_suspended = false;
  std::string deleted_at = {};
  std::optional<Space> space = {};
};
void for_fields(Is<NamespaceSummary> auto& self, auto field) {
  field("name", self.name);
  field("visibility", self.visibility, namespace_visibility_rules);
  field("description", self.description);
  field("role", self.role,
        {.about = "The caller's. Administrators are owners.", .choices = "none reader writer maintainer owner"});
  field.sparse("publicSuspended", self.public_suspended, {"Present if a restore has made it private."});
  field.sparse("deletedAt", self.deleted_at,
               {"Present while it is deleted and can be restored. Only administrators see it then."});
  field.sparse("space", self.space);
}

struct ListedNamespace : NamespaceSummary {
  std::string member_role = {};
};
void for_fields(Is<ListedNamespace> auto& self, auto field) {
  for_fields(as_base<NamespaceSummary>(self), field);
  field.sparse("memberRole", self.member_role,
               {.about = "The role of `member`.", .choices = member_role_rules.choices});
}

struct NamespacePage {
  static constexpr const char* about = "A page of namespaces.";
  std::vector<ListedNamespace> namespaces = {};
  std::string next = {};
  bool available = false;
  bool push_only_to_namespaces = false;
  bool may_create = false;
  std::vector<std::string> user_sources = {};
  std::vector<std::string> group_sources = {};
};
void for_fields(Is<NamespacePage> auto& self, auto field) {
  field("namespaces", self.namespaces);
  field.sparse("next", self.next, {"Present if there is another page."});
  field("available", self.available, {"False if the registry has no logins."});
  field("pushOnlyToNamespaces", self.push_only_to_namespaces, {"Whether pushes to other repositories are refused."});
  field("mayCreate", self.may_create);
  field("userSources", self.user_sources, {"The values of a user's `source`. Empty for an anonymous caller."});
  field("groupSources", self.group_sources, {"The values of a group's `source`. Empty for an anonymous caller."});
}

struct NamespaceRights {
  bool pull = false;
  bool push = false;
  bool remove = false;
  bool describe = false;
  bool manage = false;
  bool set_quota = false;
  bool delete_namespace = false;
};
void for_fields(Is<NamespaceRights> auto& self, auto field) {
  field("pull", self.pull);
  field("push", self.push);
  field("delete", self.remove, {"Tags and manifests."});
  field("describe", self.describe, {"Repositories."});
  field("manage", self.manage, {"Change the members, the robots and all settings but the quota."});
  field("setQuota", self.set_quota);
  field("deleteNamespace", self.delete_namespace);
}

struct NamespaceMember {
  std::string user = {};
  std::string group = {};
  std::string source = {};
  std::string issuer = {};
  std::string role = {};
  bool suspended = false;
  bool stale = false;
  bool pending = false;
};
void for_fields(Is<NamespaceMember> auto& self, auto field) {
  field.sparse("user", self.user);
  field.sparse("group", self.group);
  field("source", self.source);
  field.sparse("issuer", self.issuer,
               {"With the source `workload`, the URL of the issuer that the role is for, or `unknown`."});
  field("role", self.role, member_role_rules);
  field.sparse("suspended", self.suspended,
               {"Present if a restore has suspended the role. Setting the role resumes it."});
  field.sparse("stale", self.stale,
               {"Present if the name is no longer that of the user who was added, or if its source or issuer is not "
                "configured. Remove the member, and add the new user."});
  field.sparse("pending", self.pending, {"Present until the first login of this name from this source."});
}

struct HistorySettings {
  std::string keep_content_for = {};
};
void for_fields(Is<HistorySettings> auto& self, auto field) {
  field.sparse("keepContentFor", self.keep_content_for, {"A duration in h, m and s, such as 336h."});
}

struct NamespaceUsage {
  std::uint64_t bytes = 0;
  std::uint64_t kept_bytes = 0;
};
void for_fields(Is<NamespaceUsage> auto& self, auto field) {
  field("bytes", self.bytes, {"What the quota counts."});
  field("keptBytes", self.kept_bytes, {"What only the history keeps. It may take four times the quota."});
}

struct Namespace : NamespaceSummary {
  static constexpr const char* about =
      "A namespace. A caller without a role, and a robot, gets only the required fields.";
  NamespaceRights may = {};
  std::optional<std::string> id = {};
  // The rest is only for people with a role.
  std::optional<std::vector<NamespaceMember>> members = {};
  std::optional<HistorySettings> history = {};
  std::optional<NamespaceUsage> usage = {};
  std::string managed_by = {};
  std::string created_at = {};
  std::optional<std::string> version = {};
  std::vector<std::string> warnings = {};
  // These three are documents, as the owner has sent them.
  Json quota = {};
  Json retention = {};
  Json rules = {};
};
void for_fields(Is<Namespace> auto& self, auto field) {
  for_fields(as_base<NamespaceSummary>(self), field);
  field("may", self.may);
  field.sparse("id", self.id, {"Differs between namespaces of the same name. Only for callers with a role."});
  field.sparse("members", self.members);
  field.sparse("history", self.history);
  field.sparse("usage", self.usage);
  field.sparse("managedBy", self.managed_by, managed_by_rules);
  field.sparse("createdAt", self.created_at, {.format = FieldFormat::time});
  field.sparse("version", self.version, {"Changes with every edit of these fields."});
  field.sparse("warnings", self.warnings, {"For members. Absent if there are none."});
  field.sparse("quota", self.quota, Json(), namespace_quota_rules);
  field.sparse("retention", self.retention, Json(), namespace_retention_rules);
  field.sparse("rules", self.rules, Json(), namespace_policy_rules);
}

struct Robot {
  static constexpr const char* about = "A robot.";
  std::string name = {};
  std::string username = {};
  std::string role = {};
  std::string description = {};
  std::vector<std::string> scopes = {};
  bool disabled = false;
  bool expired = false;
  bool expires_soon = false;
  bool suspended = false;
  std::string created_at = {};
  std::string secret_set_at = {};
  std::string version = {};
  std::string expires_at = {};
  std::string old_secret_expires_at = {};
  std::string old_secret_last_used_at = {};
  std::string used_old_secret_expires_at = {};
  std::string last_used_at = {};
  std::string secret = {};
};
void for_fields(Is<Robot> auto& self, auto field) {
  field("name", self.name);
  field("username", self.username, {"For docker login: robot/NAMESPACE/NAME."});
  field("role", self.role, robot_role_rules);
  field("description", self.description);
  field.sparse("scopes", self.scopes, robot_scopes_rules);
  field("disabled", self.disabled);
  field("expired", self.expired);
  field("expiresSoon", self.expires_soon, {"It is enabled and expires within 14 days."});
  field("suspended", self.suspended,
        {"By a restore. A new secret ends that, and so does `hansa robots enable` on a node."});
  field("createdAt", self.created_at, {.format = FieldFormat::time});
  field("secretSetAt", self.secret_set_at, {.format = FieldFormat::time});
  field("version", self.version);
  field.sparse("expiresAt", self.expires_at, {"Absent if it never expires.", FieldFormat::time});
  field.sparse("oldSecretExpiresAt", self.old_secret_expires_at,
               {"When the last old secret ends. Absent if all have ended.", FieldFormat::time});
  field.sparse("oldSecretLastUsedAt", self.old_secret_last_used_at,
               {"Only in lists. The last recorded login with an old secret that has not ended.", FieldFormat::time});
  field.sparse("usedOldSecretExpiresAt", self.used_old_secret_expires_at,
               {"Only in lists. Present if an old secret is in use and ends within 14 days.", FieldFormat::time});
  field.sparse("lastUsedAt", self.last_used_at,
               {"Only in lists. The last recorded login at this site, to within an hour.", FieldFormat::time});
  field.sparse("secret", self.secret, {"The password. Present only when it is made."});
}

struct RobotList {
  static constexpr const char* about = "All robots of the namespace. It has at most 50.";
  std::vector<Robot> robots = {};
};
void for_fields(Is<RobotList> auto& self, auto field) {
  field("robots", self.robots);
}

struct ResumedRobots {
  static constexpr const char* about = "The user names of the resumed robots.";
  std::vector<std::string> resumed = {};
};
void for_fields(Is<ResumedRobots> auto& self, auto field) {
  field("resumed", self.resumed);
}

struct DescribedRepository {
  static constexpr const char* about = "A repository.";
  std::string name = {};
  std::string description = {};
  std::string version = {};
  std::optional<std::uint64_t> manifests = {};
  std::optional<std::uint64_t> bytes = {};
  std::string cache_of = {};
};
void for_fields(Is<DescribedRepository> auto& self, auto field) {
  field("name", self.name, {"The full name."});
  field("description", self.description);
  field("version", self.version, {"Of the description."});
  field.sparse("manifests", self.manifests, {"Only in a list."});
  field.sparse("bytes", self.bytes, {"Of its tagged and untagged images. Only in a list."});
  field.sparse("cacheOf", self.cache_of, {"The upstream of a cache. Only in a list."});
}

struct RepositoryPage {
  static constexpr const char* about = "A page of repositories.";
  std::vector<DescribedRepository> repositories = {};
  std::string next = {};
};
void for_fields(Is<RepositoryPage> auto& self, auto field) {
  field("repositories", self.repositories);
  field.sparse("next", self.next, {"Present if there is another page."});
}

struct ExpiringTag {
  std::string repository = {};
  std::string tag = {};
  std::string digest = {};
  std::string reason = {};
};
void for_fields(Is<ExpiringTag> auto& self, auto field) {
  field("repository", self.repository);
  field("tag", self.tag);
  field("digest", self.digest);
  field("reason", self.reason);
}

struct RetentionPreview {
  static constexpr const char* about =
      "The result. Repositories that no policy matches are evaluated under storage.retention.";
  static constexpr std::size_t max_tags = 1000;  // Further tags are only counted.
  std::vector<ExpiringTag> tags = {};
  std::uint64_t removed = 0;
  std::uint64_t kept = 0;
  bool truncated = false;
  bool enforced = false;
  std::string pulls_unknown = {};
  std::vector<std::string> warnings = {};
};
void for_fields(Is<RetentionPreview> auto& self, auto field) {
  field("tags", self.tags, {.max = RetentionPreview::max_tags});
  field("removed", self.removed);
  field("kept", self.kept);
  field("truncated", self.truncated, {"True if `tags` does not have all removed tags."});
  field("enforced", self.enforced, {"False while storage.gc is false or storage.retention.dryRun is true."});
  field.sparse("pullsUnknown", self.pulls_unknown,
               {"Why the pulls of a paired site are unknown. Rules by pulls then keep all."});
  field.sparse("warnings", self.warnings, {"The kinds of artifact that a policy removes without naming them."});
}

struct AppliedNamespace {
  std::string name = {};
  std::string result = {};
  std::vector<std::string> changes = {};
  std::vector<std::string> kept = {};
  bool removes_last_owner = false;
  bool shortens_history = false;
  std::string covers = {};
  std::vector<std::string> warnings = {};
  std::vector<Robot> robots = {};
};
void for_fields(Is<AppliedNamespace> auto& self, auto field) {
  field("name", self.name);
  field("result", self.result, {.choices = "created changed unchanged"});
  field("changes", self.changes, {"One line each, starting with +, - or ~."});
  field.sparse("kept", self.kept, {"The differences that remain, each with its reason."});
  field.sparse("removesLastOwner", self.removes_last_owner, {"Present if no owner remains."});
  field.sparse("shortensHistory", self.shortens_history,
               {"Present if it lowers keepContentFor while the history has content."});
  field.sparse("covers", self.covers, {"What a new namespace covers."});
  field.sparse("warnings", self.warnings);
  field.sparse("robots", self.robots, {"The new robots whose secrets the server has made."});
}

struct AppliedNamespaces {
  static constexpr const char* about = "What was changed, or would be.";
  std::vector<AppliedNamespace> namespaces = {};
  std::optional<std::string> error = {};
};
void for_fields(Is<AppliedNamespaces> auto& self, auto field) {
  field("namespaces", self.namespaces);
  field.sparse("error", self.error, {"Why the namespaces after the listed ones were not changed."});
}

struct AccessDecision {
  static constexpr const char* about =
      "The decision. Pull rules, quotas and the protection of attachments may still refuse a request.";
  bool allowed = false;
  std::string rule = {};
  std::string explanation = {};
};
void for_fields(Is<AccessDecision> auto& self, auto field) {
  field("allowed", self.allowed);
  field("rule", self.rule,
        {.about = "A caller without any right in the repository gets `none`, whether or not a namespace exists. `mode` "
                  "is the read-only switch or the role of the site.",
         .choices = "role public administrator pattern scope open immutable mode cache none"});
  field("explanation", self.explanation);
}

}  // namespace hansa::answers
