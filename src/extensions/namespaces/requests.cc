#include "extensions/namespaces/requests.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/oci/digest.h"
#include "catalog/internal_repository.h"
#include "extensions/accounts/times.h"
#include "host/cli/values.h"

namespace hansa::namespaces {
namespace {

// In this file, `path` is what precedes the names of fields in errors, such as "members[0].".

Result<void> check_new_name(std::string_view name, const std::string& path) {
  if (is_name(name)) return {};
  return invalid_field(
      path + "name",
      fmt::format("must have 1 to {} lower-case letters and digits, which . _ or - may separate, and must not be {}",
                  max_name_bytes, catalog::internal_repository_name));
}

// Checks only the type of a quota, of retention or of rules. CompileRestrictions checks the content.
Result<void> read_restriction(const std::optional<Json>& sent, const char* name, Json::value_t type,
                              std::optional<Json>& out) {
  if (!sent) return {};
  if (!sent->is_null() && sent->type() != type) {
    return invalid_field(name, type == Json::value_t::array
                                   ? "must be a list or null"
                                   : "must be {maxBytes: SIZE} or null; in a file, a size such as 100GiB also works");
  }
  out.emplace(sent->empty() ? Json() : *sent);
  return {};
}

Result<io::Duration> read_history(const requests::NamespaceHistory& sent) {
  if (sent.keep_content_for.empty()) return default_keep_content_for;
  const auto duration = cli::parse_duration(sent.keep_content_for);
  if (duration && *duration <= max_keep_content_for) return *duration;
  return invalid_field("history.keepContentFor", "must be a duration from 0s to 366d, such as 36h or 14d");
}

Result<Member> read_member_name(const requests::MemberName& sent, const std::string& path) {
  if (sent.user.empty() == sent.group.empty())
    return invalid_field(path + "user", "a member needs either user or group");
  return Member{
      .is_group = sent.user.empty(), .name = sent.user + sent.group, .source = sent.source, .subject = {}, .role = {}};
}

Result<MemberEdit> read_member(const answers::MemberRequest& sent, const std::string& path) {
  HANSA_TRY(Member member, read_member_name(sent.name, path));
  if (!sent.issuer.empty()) {
    if (member.source != accounts::workload_origin) return invalid_field(path + "issuer", "needs the source workload");
    member.source = auth::workload_source(sent.issuer);
  }
  member.role = sent.role;
  if (names_robot(member) && member.role == to_string(auth::Role::owner))
    return invalid_field(path + "role", "must be reader, writer or maintainer for a robot");
  // A role that is sent back as suspended stays so. Otherwise applying an export would resume it without a review.
  member.suspended = sent.suspended;
  return MemberEdit{.path = path, .member = std::move(member), .is_stale = sent.stale};
}

Result<void> read_robot_expiry(const std::optional<std::optional<std::string>>& sent, RobotEdit& edit) {
  if (!sent) return {};
  edit.expires_ms = sent->has_value() ? accounts::parse_time(**sent) : 0;
  if (edit.expires_ms) return {};
  return invalid_field(edit.path + "expiresAt", "must be null or an RFC 3339 time, such as 2030-01-31T00:00:00Z");
}

Result<void> check_robot_scopes(const std::vector<std::string>& scopes, const std::string& path) {
  if (!std::ranges::all_of(scopes, [](const std::string& scope) { return scope.starts_with("repository:"); })) {
    return invalid_field(path + "scopes",
                         "each must be repository:PATTERN:ACTIONS, such as repository:team/app:pull,push");
  }
  const auto checked = accounts::ScopePolicy::check(scopes);
  if (!checked) return invalid_field(path + "scopes", checked.error().message);
  return {};
}

Result<void> read_keep_old_for(const std::string& text, RobotEdit& edit) {
  const auto duration = text.empty() ? io::Duration::zero() : cli::parse_duration(text);
  if (!duration || *duration < io::Duration::zero() || *duration > max_keep_old_secret_for)
    return invalid_field(edit.path + "keepOldFor", "must be a duration from 0s to 90d, such as 1h or 7d");
  edit.keep_old_for = *duration;
  return {};
}

// No error quotes the value, which may be a secret that is in the wrong field.
Result<void> read_declared_secret(const requests::DeclaredRobot& sent, RobotEdit& edit) {
  HANSA_RETURN_IF_ERROR(read_keep_old_for(sent.keep_old_for, edit));
  if (sent.secret_hash.empty()) {
    if (sent.keep_old_for.empty()) return {};
    return invalid_field(edit.path + "keepOldFor", "has no effect unless the robot's secret or its hash is given");
  }
  const std::string field = edit.path + "secretHash";
  if (!sent.secret_hash.starts_with(secret_hash_prefix) || !oci::Digest::parse(sent.secret_hash))
    return invalid_field(field, "must be sha256: and the 64 lower-case hexadecimal digits of the secret's hash");
  edit.secret_hash = sent.secret_hash.substr(secret_hash_prefix.size());
  if (edit.secret_hash == hash_of_robot_secret("") ||
      edit.secret_hash == hash_of_robot_secret(auth::robot_secret_prefix))
    return invalid_field(field, "is the hash of an empty secret; check that the variable with the secret was set");
  return {};
}

Result<void> read_robot_settings(const requests::RobotSettings& sent, RobotEdit& edit) {
  if (sent.scopes) HANSA_RETURN_IF_ERROR(check_robot_scopes(*sent.scopes, edit.path));
  edit.description = sent.description;
  edit.scopes = sent.scopes;
  edit.disabled = sent.disabled;
  return read_robot_expiry(sent.expires_at, edit);
}

// Omitted fields get their defaults, except `disabled`: a file must not enable a robot that was disabled after a leak.
Result<RobotEdit> read_whole_robot(const requests::WholeRobot& sent, RobotEdit::Kind kind, const std::string& path) {
  HANSA_RETURN_IF_ERROR(check_new_name(sent.name, path));
  RobotEdit edit{.kind = kind, .path = path, .name = sent.name, .role = sent.role};
  HANSA_RETURN_IF_ERROR(read_robot_settings(sent.settings, edit));
  edit.description = edit.description.value_or("");
  if (!edit.scopes) edit.scopes.emplace();
  edit.expires_ms = edit.expires_ms.value_or(0);
  return edit;
}

auth::Visibility visibility_named(std::string_view name) {
  if (name == "public") return auth::Visibility::everyone;
  return name == "internal" ? auth::Visibility::logged_in : auth::Visibility::members;
}

Result<Edit> read_settings(const requests::NamespaceSettings& sent, Edit edit) {
  edit.visibility = sent.visibility.transform(visibility_named);
  edit.description = sent.description;
  edit.managed_by = sent.managed_by;
  if (sent.history) {
    HANSA_TRY(edit.keep_content_for, read_history(*sent.history));
  }
  HANSA_RETURN_IF_ERROR(read_restriction(sent.quota, "quota", Json::value_t::object, edit.quota));
  HANSA_RETURN_IF_ERROR(read_restriction(sent.retention, "retention", Json::value_t::array, edit.retention));
  HANSA_RETURN_IF_ERROR(read_restriction(sent.rules, "rules", Json::value_t::array, edit.rules));
  if (!sent.members) return edit;
  edit.removes_other_members = true;
  for (const answers::MemberRequest& item : *sent.members) {
    HANSA_TRY(MemberEdit member, read_member(item, fmt::format("members[{}].", edit.members.size())));
    edit.members.push_back(std::move(member));
  }
  return edit;
}

Result<std::vector<RobotEdit>> read_declared_robots(const std::vector<requests::DeclaredRobot>& list) {
  std::vector<RobotEdit> robots;
  for (const requests::DeclaredRobot& sent : list) {
    const std::string path = fmt::format("robots[{}].", robots.size());
    if (std::ranges::count(robots, sent.name, &RobotEdit::name) > 0)
      return invalid_field(path + "name", "is listed twice");
    HANSA_TRY(RobotEdit robot, read_whole_robot(sent, RobotEdit::Kind::declare, path));
    HANSA_RETURN_IF_ERROR(read_declared_secret(sent, robot));
    // Removing the last scope from a file looks like a restriction, but would lift all of them.
    if (sent.settings.scopes && sent.settings.scopes->empty()) {
      return invalid_field(path + "scopes",
                           "is empty; remove the field to allow all repositories, or set disabled to allow none");
    }
    robots.push_back(std::move(robot));
  }
  return robots;
}

void add_defaults(Edit& edit) {
  edit.visibility = edit.visibility.value_or(auth::Visibility::members);
  edit.description = edit.description.value_or("");
  edit.keep_content_for = edit.keep_content_for.value_or(default_keep_content_for);
  if (!edit.retention) edit.retention.emplace();
  if (!edit.rules) edit.rules.emplace();
  edit.removes_other_members = true;
}

// Removes from `object` the fields that the answer `Printed` has and the request `Declared` lacks. A robot's secret
// stays and is then refused, because its sender would believe that the robot has got it.
template <class Printed, class Declared>
void erase_printed_fields(Json& object) {
  std::set<std::string_view> kept{json_name(&answers::Robot::secret)};
  const Declared declared{};
  visit_fields(declared, [&kept](const char* name, const auto&, FieldPresence) { kept.insert(name); });
  const Printed printed{};
  visit_fields(printed, [&](const char* name, const auto&, FieldPresence) {
    if (!kept.contains(name)) object.erase(name);
  });
}

Result<Edit> read_declared(Json entry, Edit::OtherRobots other_robots) {
  const bool was_printed = entry.contains(json_name(&answers::Namespace::role));
  // An entry of a printed list has no version. It gets no defaults, which would remove the members and rules it omits.
  const bool is_whole = !was_printed || entry.contains(json_name(&answers::Namespace::version));
  if (was_printed) {
    erase_printed_fields<answers::Namespace, requests::DeclaredNamespace>(entry);
    erase_printed_fields<answers::ListedNamespace, requests::DeclaredNamespace>(entry);
  }
  if (const char* const robots = json_name(&requests::DeclaredNamespace::robots); entry.contains(robots)) {
    for (Json& robot : entry[robots]) {
      if (robot.contains(json_name(&answers::Robot::username)))
        erase_printed_fields<answers::Robot, requests::DeclaredRobot>(robot);
    }
  }
  requests::DeclaredNamespace sent;
  HANSA_RETURN_IF_ERROR(decode_request(entry, sent));
  HANSA_RETURN_IF_ERROR(check_new_name(sent.name, ""));
  HANSA_TRY(Edit edit, read_settings(sent.settings, {.kind = Edit::Kind::declare, .name = sent.name}));
  if (sent.robots) {
    HANSA_TRY(edit.robots, read_declared_robots(*sent.robots));
    edit.other_robots = other_robots;
  }
  edit.is_applied = true;
  if (is_whole) add_defaults(edit);
  edit.keeps_suspension = sent.public_suspended && edit.visibility == auth::Visibility::members;
  return edit;
}

}  // namespace

Result<Edit> parse_creation(const requests::NewNamespace& sent) {
  HANSA_RETURN_IF_ERROR(check_new_name(sent.name, ""));
  return read_settings(sent.settings, {.kind = Edit::Kind::create, .name = sent.name, .confirmed = sent.confirm});
}

Result<Application> parse_application(const requests::NamespaceApplication& sent) {
  Application all{.edits = {}, .dry_run = sent.dry_run};
  const auto other_robots = sent.delete_robots ? Edit::OtherRobots::remove : Edit::OtherRobots::report;
  std::set<std::string> names;
  for (const Json& item : sent.entries) {
    Result<Edit> edit = read_declared(item, other_robots);
    if (edit && !names.insert(edit->name).second) edit = invalid_field("name", "is listed twice");
    if (!edit) return in_application(std::move(edit).error(), all.edits.size(), json_string(item, "name"));
    edit->confirmed = sent.confirm || sent.dry_run;
    all.edits.push_back(*std::move(edit));
  }
  return all;
}

Result<Edit> parse_proposed_retention(const requests::RetentionProposal& sent) {
  Edit edit;
  HANSA_RETURN_IF_ERROR(read_restriction(sent.retention, "retention", Json::value_t::array, edit.retention));
  return edit;
}

Result<Edit> parse_change(const requests::NamespaceChange& sent) {
  if (sent.deleted == true) return invalid_field("deleted", "can only be false; use the method DELETE");
  if (sent.version.empty() && (sent.settings.members || sent.settings.retention || sent.settings.rules))
    return invalid_field("version", "is needed to replace a list, so that no other change of it is lost");
  return read_settings(sent.settings, {.name = sent.name_space,
                                       .restores = sent.deleted.has_value(),
                                       .confirmed = sent.confirm,
                                       .version = sent.version});
}

Result<Edit> parse_member(const requests::NamespaceMemberChange& sent) {
  HANSA_TRY(MemberEdit member, read_member(sent.member, ""));
  return Edit{.name = sent.name_space, .members = {std::move(member)}, .confirmed = sent.confirm};
}

Result<Edit> parse_removed_member(const requests::NamespaceMemberRemoval& sent) {
  HANSA_TRY(Member member, read_member_name(sent.member, ""));
  return Edit{
      .name = sent.name_space, .removed_member = MemberEdit{.member = std::move(member)}, .confirmed = sent.confirm};
}

Result<RobotEdit> parse_new_robot(const requests::NewRobot& sent) {
  return read_whole_robot(sent.robot, RobotEdit::Kind::create, "");
}

Result<RobotEdit> parse_robot_change(const requests::RobotChange& sent) {
  RobotEdit edit{.name = sent.robot.name, .role = sent.role, .version = sent.version};
  HANSA_RETURN_IF_ERROR(read_robot_settings(sent.settings, edit));
  return edit;
}

Result<RobotEdit> parse_rotation(const requests::RobotRotation& sent) {
  RobotEdit edit{.kind = RobotEdit::Kind::rotate, .name = sent.robot.name};
  HANSA_RETURN_IF_ERROR(read_robot_expiry(sent.expires_at, edit));
  HANSA_RETURN_IF_ERROR(read_keep_old_for(sent.keep_old_for, edit));
  return edit;
}

Result<DescriptionEdit> parse_description(const requests::RepositoryDescription& sent) {
  if (auth::namespace_of(sent.repository) != sent.name_space)
    return invalid_field("repository", fmt::format("must be the full name of a repository in {}", sent.name_space));
  return DescriptionEdit{.repository = sent.repository, .text = sent.description, .version = sent.version};
}

}  // namespace hansa::namespaces
