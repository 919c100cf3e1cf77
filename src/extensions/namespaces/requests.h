// The requests about namespaces, and the pure functions that turn them into edits.
//
// The functions check what the lists of fields cannot state. Each fails with ErrorCode::invalid, and names the first
// bad field in the message and in the detail "field".
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "extensions/namespaces/answers.h"
#include "extensions/namespaces/edits.h"
#include "host/api/admin/paging.h"

namespace hansa::requests {

inline constexpr FieldRules namespace_name_rules{.about = "Like one component of a repository name.",
                                                 .format = FieldFormat::line,
                                                 .max = namespaces::max_name_bytes};
inline constexpr FieldRules member_name_rules{.format = FieldFormat::line, .max = namespaces::max_member_name_bytes};
inline constexpr FieldRules source_of_user_rules{"The source of that user.", FieldFormat::line};
inline constexpr FieldRules namespace_description_rules{
    .about = "At most 1024 bytes.", .format = FieldFormat::text, .max = namespaces::max_description_bytes};
inline constexpr FieldRules namespace_confirmation_rules{
    "Without it, a new namespace that covers existing repositories, patterns of accessControl or mirror destinations "
    "gets 409 with the field `confirm`, and `detail.description` lists them. So does a change that removes or demotes "
    "the last owner, and an applyNamespaces that shortens a history with content."};
inline constexpr FieldRules robot_expiry_rules{
    .about = "Null means never.", .format = FieldFormat::time, .max = max_field_bytes};

// Returns the rules of a field that null resets.
constexpr FieldRules resettable(FieldRules rules) {
  rules.nullable = true;
  return rules;
}

struct MemberName {
  std::string user = {};
  std::string group = {};
  std::string source = {};
};
void for_fields(Is<MemberName> auto& self, auto field) {
  field.sparse("user", self.user, member_name_rules);
  field.sparse("group", self.group, member_name_rules);
  field.sparse("source", self.source, {"Needed if several members have the name.", FieldFormat::line});
}

}  // namespace hansa::requests

namespace hansa::answers {

// This is a part of requests. It is in this namespace because its schema has a name.
struct MemberRequest {
  static constexpr const char* about = "Has either `user` or `group`.";
  requests::MemberName name = {};
  std::string issuer = {};
  std::string role = {};
  bool stale = false;
  bool pending = false;
  bool suspended = false;
};
void for_fields(Is<MemberRequest> auto& self, auto field) {
  field.sparse("user", self.name.user,
               {.about = "A user whom `source` does not have yet becomes a pending member.",
                .format = FieldFormat::line,
                .max = namespaces::max_member_name_bytes});
  field.sparse("group", self.name.group, requests::member_name_rules);
  field.sparse("source", self.name.source,
               {"local, htpasswd, ldap, openid:PROVIDER, certificate or workload, or `file` for a group of "
                "accessControl.groups. A new group needs it, and so does a user whom not exactly one source knows. A "
                "robot of another namespace is the user robot/NAMESPACE/NAME of the source `robot`, and cannot be an "
                "owner. `workload:URL` names the issuer of a workload. For a new member, `workload` means the only "
                "issuer.",
                FieldFormat::line});
  field.sparse("issuer", self.issuer,
               {"With the source `workload`, it means the same as `workload:URL`.", FieldFormat::line});
  field("role", self.role, member_role_rules);
  field.sparse("stale", self.stale, {"The member is kept but never added."});
  field.sparse("pending", self.pending, {"Ignored."});
  field.sparse("suspended", self.suspended, {"The role stays suspended."});
}

}  // namespace hansa::answers

namespace hansa::requests {

struct NamespacePage : Page {
  static constexpr std::size_t max_names_bytes = usual_size * (namespaces::max_name_bytes + 1);

  std::string member = {};
  std::string source = {};
  bool own = false;
  std::string prefix = {};
  std::string names = {};
};
void for_fields(Is<NamespacePage> auto& self, auto field) {
  field.sparse("member", self.member,
               {.about = "Lists instead those in which this user or robot has a role, also through a group. For "
                         "administrators, and for the owners of the robot.",
                .format = FieldFormat::line,
                .max = namespaces::max_member_name_bytes});
  field.sparse("source", self.source, source_of_user_rules);
  field.sparse("own", self.own,
               {"Like `member`, for the caller. It omits those that an administrator sees without being a member."});
  field.sparse("prefix", self.prefix, {"The start of the names.", FieldFormat::line});
  field.sparse("names", self.names,
               {.about = "Only these names, separated by commas, in at most 6,500 bytes.",
                .format = FieldFormat::line,
                .max = NamespacePage::max_names_bytes});
  for_fields(as_base<Page>(self), field);
}

struct NamespaceInPath {
  std::string name_space = {};
};
void for_fields(Is<NamespaceInPath> auto& self, auto field) {
  field("namespace", self.name_space);
}

struct NamespaceHistory {
  std::string keep_content_for = {};
};
void for_fields(Is<NamespaceHistory> auto& self, auto field) {
  field.sparse("keepContentFor", self.keep_content_for,
               {"A duration such as 336h, 14d or 0s, at most 366d. The default is 14d.", FieldFormat::line});
}

// A field that was sent as null is present and empty.
struct NamespaceSettings {
  std::optional<std::string> visibility = {};
  std::optional<std::string> description = {};
  std::optional<std::string> managed_by = {};
  std::optional<NamespaceHistory> history = {};
  std::optional<Json> quota = {};
  std::optional<Json> retention = {};
  std::optional<Json> rules = {};
  std::optional<std::vector<answers::MemberRequest>> members = {};
};
void for_fields(Is<NamespaceSettings> auto& self, auto field) {
  field.sparse("visibility", self.visibility, resettable(answers::namespace_visibility_rules));
  field.sparse("description", self.description, namespace_description_rules);
  field.sparse("managedBy", self.managed_by, answers::managed_by_rules);
  field.sparse("history", self.history, {.nullable = true});
  field.sparse("quota", self.quota, resettable(answers::namespace_quota_rules));
  field.sparse("retention", self.retention, resettable(answers::namespace_retention_rules));
  field.sparse("rules", self.rules, resettable(answers::namespace_policy_rules));
  field.sparse("members", self.members, {.max = namespaces::max_members, .nullable = true});
}

struct NewNamespace {
  std::string name = {};
  NamespaceSettings settings = {};
  bool confirm = false;
};
void for_fields(Is<NewNamespace> auto& self, auto field) {
  field("name", self.name, namespace_name_rules);
  for_fields(self.settings, field);
  field.sparse("confirm", self.confirm, namespace_confirmation_rules);
}

struct NamespaceChange {
  static Json only_false(Schemas&) { return {{"type", "boolean"}, {"enum", Json::array({false})}}; }

  std::string name_space = {};
  NamespaceSettings settings = {};
  bool confirm = false;
  std::optional<bool> deleted = {};
  std::string version = {};
};
void for_fields(Is<NamespaceChange> auto& self, auto field) {
  field("namespace", self.name_space);
  for_fields(self.settings, field);
  field.sparse("confirm", self.confirm, namespace_confirmation_rules);
  field.sparse("deleted", self.deleted,
               {.about = "Restores a deleted namespace. For administrators.", .shape = NamespaceChange::only_false});
  field.sparse("version", self.version,
               {"If the namespace has another version, the answer is 409. `members`, `retention` and `rules` need it.",
                FieldFormat::line});
}

struct NamespaceDeletion {
  std::string name_space = {};
  bool purge = false;
  std::string version = {};
};
void for_fields(Is<NamespaceDeletion> auto& self, auto field) {
  field("namespace", self.name_space);
  field.sparse("purge", self.purge, {"Removes it at once, with its robots, descriptions and history."});
  field.sparse("version", self.version,
               {"If the namespace has another version, the answer is 409.", FieldFormat::line});
}

struct NamespaceMemberChange {
  static constexpr const char* about = answers::MemberRequest::about;
  std::string name_space = {};
  answers::MemberRequest member = {};
  bool confirm = false;
};
void for_fields(Is<NamespaceMemberChange> auto& self, auto field) {
  field("namespace", self.name_space);
  for_fields(self.member, field);
  field.sparse("confirm", self.confirm, {"Needed to demote the last owner."});
}

struct NamespaceMemberRemoval {
  std::string name_space = {};
  MemberName member = {};
  bool confirm = false;
};
void for_fields(Is<NamespaceMemberRemoval> auto& self, auto field) {
  field("namespace", self.name_space);
  for_fields(self.member, field);
  field.sparse("confirm", self.confirm, {"Needed to remove the last owner."});
}

struct OneRobot {
  std::string name_space = {};
  std::string name = {};
};
void for_fields(Is<OneRobot> auto& self, auto field) {
  field("namespace", self.name_space);
  field("robot", self.name);
}

struct RobotSettings {
  std::optional<std::string> description = {};
  std::optional<std::vector<std::string>> scopes = {};
  std::optional<bool> disabled = {};
  std::optional<std::optional<std::string>> expires_at = {};
};
void for_fields(Is<RobotSettings> auto& self, auto field) {
  field.sparse("description", self.description, namespace_description_rules);
  field.sparse("scopes", self.scopes, resettable(answers::robot_scopes_rules));
  field.sparse("disabled", self.disabled);
  field.sparse("expiresAt", self.expires_at, robot_expiry_rules);
}

struct WholeRobot {
  std::string name = {};
  std::string role = {};
  RobotSettings settings = {};
};
void for_fields(Is<WholeRobot> auto& self, auto field) {
  field("name", self.name, namespace_name_rules);
  field("role", self.role, answers::robot_role_rules);
  for_fields(self.settings, field);
}

struct NewRobot {
  std::string name_space = {};
  WholeRobot robot = {};
};
void for_fields(Is<NewRobot> auto& self, auto field) {
  field("namespace", self.name_space);
  for_fields(self.robot, field);
}

struct RobotChange {
  OneRobot robot = {};
  std::optional<std::string> role = {};
  RobotSettings settings = {};
  std::string version = {};
};
void for_fields(Is<RobotChange> auto& self, auto field) {
  for_fields(self.robot, field);
  field.sparse("role", self.role, answers::robot_role_rules);
  for_fields(self.settings, field);
  field.sparse("version", self.version, {"If the robot has another version, the answer is 409.", FieldFormat::line});
}

struct RobotRotation {
  OneRobot robot = {};
  std::optional<std::optional<std::string>> expires_at = {};
  // An empty text is refused, because it may be an unset variable of a script, and would end the secret in use.
  std::string keep_old_for = {};
};
void for_fields(Is<RobotRotation> auto& self, auto field) {
  for_fields(self.robot, field);
  field.sparse("expiresAt", self.expires_at, robot_expiry_rules);
  field.sparse("keepOldFor", self.keep_old_for,
               {"All earlier secrets and their tokens end within this time, which is at most 90d and by default 0s. "
                "None is prolonged. Keeping the secret of a suspended robot, or a fifth old one, gets 409.",
                FieldFormat::line});
}

struct RobotResumption {
  std::string name_space = {};
};
void for_fields(Is<RobotResumption> auto& self, auto field) {
  field.sparse("namespace", self.name_space, {"Only its robots.", FieldFormat::line});
}

struct DeclaredRobot : WholeRobot {
  std::string secret_hash = {};
  std::string keep_old_for = {};
};
void for_fields(Is<DeclaredRobot> auto& self, auto field) {
  for_fields(as_base<WholeRobot>(self), field);
  field.sparse(
      "secretHash", self.secret_hash,
      {"\"sha256:\" and the hash of a secret that starts with hrs_. It replaces another secret.", FieldFormat::line});
  field.sparse("keepOldFor", self.keep_old_for,
               {"How long the secret that `secretHash` replaces stays valid. The default is 0s.", FieldFormat::line});
}

struct DeclaredNamespace {
  std::string name = {};
  NamespaceSettings settings = {};
  bool public_suspended = false;
  std::optional<std::vector<DeclaredRobot>> robots = {};
};
void for_fields(Is<DeclaredNamespace> auto& self, auto field) {
  field("name", self.name, namespace_name_rules);
  for_fields(self.settings, field);
  field.sparse("publicSuspended", self.public_suspended, {"Keeps the suspension of public access after a restore."});
  field.sparse("robots", self.robots, {.max = namespaces::max_robots, .nullable = true});
}

struct NamespaceApplication {
  std::vector<Json> entries = {};  // They are decoded later, because they may also be printed answers.
  bool dry_run = false;
  bool delete_robots = false;
  bool confirm = false;
};
void for_fields(Is<NamespaceApplication> auto& self, auto field) {
  field(
      "namespaces", self.entries,
      {.max = namespaces::max_applied_namespaces, .nullable = true, .shape = shape_of<std::vector<DeclaredNamespace>>});
  field.sparse("dryRun", self.dry_run, {"Changes nothing and needs no confirmation."});
  field.sparse("deleteRobots", self.delete_robots,
               {"Deletes the robots that a list `robots` omits. Otherwise they are in `kept`."});
  field.sparse("confirm", self.confirm, namespace_confirmation_rules);
}

struct RetentionProposal {
  std::string name_space = {};
  std::optional<Json> retention = {};
};
void for_fields(Is<RetentionProposal> auto& self, auto field) {
  field("namespace", self.name_space);
  field.sparse("retention", self.retention, resettable(answers::namespace_retention_rules));
}

struct NamespaceRepositoryPage {
  std::string name_space = {};
  std::optional<oci::RepositoryName> repository = {};
  Page page = {};
};
void for_fields(Is<NamespaceRepositoryPage> auto& self, auto field) {
  field("namespace", self.name_space);
  field.sparse("repository", self.repository, {"Lists only the one with this full name."});
  for_fields(self.page, field);
}

struct RepositoryDescription {
  std::string name_space = {};
  oci::RepositoryName repository = {};
  std::string description = {};
  std::string version = {};
};
void for_fields(Is<RepositoryDescription> auto& self, auto field) {
  field("namespace", self.name_space);
  field("repository", self.repository, {"The full name."});
  field("description", self.description,
        {.about = "Plain text of at most 4096 bytes.",
         .format = FieldFormat::text,
         .max = namespaces::max_repository_description_bytes});
  field.sparse("version", self.version,
               {"If the description has another version, the answer is 409.", FieldFormat::line});
}

struct AccessQuestion {
  std::string action = {};
  std::string repository = {};
  std::string user = {};  // Empty if the caller asks about itself.
  std::string source = {};
};
void for_fields(Is<AccessQuestion> auto& self, auto field) {
  field("action", self.action, {.choices = "pull push overwrite delete"});
  field("repository", self.repository, {"It may end in :TAG.", FieldFormat::line});
  field.sparse("as", self.user,
               {"Asks about this user or robot. Owners may name only those of their namespace.", FieldFormat::line});
  field.sparse("source", self.source, source_of_user_rules);
}

struct SpacePruning {
  std::string part = {};
  bool dry_run = false;
  bool force = false;
  std::string last = {};
};
void for_fields(Is<SpacePruning> auto& self, auto field) {
  field("part", self.part, {.choices = "untagged unattached"});
  field.sparse("dryRun", self.dry_run);
  field.sparse("force", self.force, {"Also deletes the manifests that may be in use by digest."});
  field.sparse("last", self.last, {"The field `next` of the previous page.", FieldFormat::line});
}

struct NamespaceSpacePruning : SpacePruning {
  std::string name_space = {};
};
void for_fields(Is<NamespaceSpacePruning> auto& self, auto field) {
  field("namespace", self.name_space);
  for_fields(as_base<SpacePruning>(self), field);
}

}  // namespace hansa::requests

namespace hansa::namespaces {

Result<Edit> parse_creation(const requests::NewNamespace& sent);
// An entry is a whole document, in which an omitted field gets its default. It may also be what the API has returned
// for a namespace: the fields that cannot be set are ignored, and an entry of a list changes only the fields it has.
Result<Application> parse_application(const requests::NamespaceApplication& sent);
Result<Edit> parse_proposed_retention(const requests::RetentionProposal& sent);
Result<Edit> parse_change(const requests::NamespaceChange& sent);
Result<Edit> parse_member(const requests::NamespaceMemberChange& sent);
Result<Edit> parse_removed_member(const requests::NamespaceMemberRemoval& sent);
Result<RobotEdit> parse_new_robot(const requests::NewRobot& sent);
Result<RobotEdit> parse_robot_change(const requests::RobotChange& sent);
Result<RobotEdit> parse_rotation(const requests::RobotRotation& sent);
Result<DescriptionEdit> parse_description(const requests::RepositoryDescription& sent);

}  // namespace hansa::namespaces
