#include "extensions/namespaces/plans.h"

#include <fmt/core.h>

#include <algorithm>
#include <limits>
#include <set>
#include <tuple>
#include <utility>

#include "base/size_text.h"
#include "base/strings.h"
#include "catalog/plan/plan_namespace.h"
#include "catalog/query/usage.h"
#include "extensions/accounts/stored.h"
#include "extensions/accounts/times.h"
#include "host/config/units.h"

namespace hansa::namespaces {
namespace {

using accounts::RobotRecord;

std::string role_text(const Member& member) {
  return (member.suspended ? "suspended " : "") + member.role;
}

std::string label_of(const Member& member) {
  return fmt::format("{} {} ({})", member.is_group ? "group" : "user", member.name, member.source);
}

std::string shown(const Json& value) {
  return value.is_null() ? "none" : format_json(value);
}

Result<void> edit_visibility(const Edit& edit, const Editor& editor, Outcome& out) {
  const auth::Visibility current = out.record.visibility;
  const auth::Visibility suspended = out.record.suspended_visibility;
  const bool ends_suspension = suspended > current && !edit.keeps_suspension;
  if (!edit.visibility || (edit.visibility == current && !ends_suspension)) return {};
  if (edit.visibility > current && !editor.is_admin && !editor.may_publish) {
    return field_error(ErrorCode::denied, "visibility",
                       "only an administrator may publish a namespace that a mirror fills");
  }
  out.changes.push_back({'~', "namespace_changed", "visibility",
                         fmt::format("{}{} -> {}", to_string(std::max(current, suspended)),
                                     ends_suspension ? " (suspended)" : "", to_string(*edit.visibility))});
  out.record.visibility = *edit.visibility;
  out.record.suspended_visibility = auth::Visibility::members;
  return {};
}

Result<void> edit_settings(const Edit& edit, const Editor& editor, Outcome& out) {
  Namespace& record = out.record;
  const auto set = [&out](const char* field, auto& value, const auto& wanted, auto show) {
    if (!wanted || *wanted == value) return;
    out.changes.push_back({'~', "namespace_changed", field, show(value) + " -> " + show(*wanted)});
    value = *wanted;
  };
  if (edit.quota && *edit.quota != record.quota && !editor.is_admin) {
    return field_error(ErrorCode::denied, "quota", "only an administrator may change it; omit it to leave it as it is");
  }
  HANSA_RETURN_IF_ERROR(edit_visibility(edit, editor, out));
  const io::Duration least =
      std::min<io::Duration>(editor.minimum_time, std::chrono::milliseconds(record.keep_content_ms));
  if (edit.keep_content_for && *edit.keep_content_for < least && !editor.is_admin) {
    return field_error(ErrorCode::denied, "history.keepContentFor",
                       "only an administrator may set less than the minimum time of " + config::format_duration(least));
  }
  set("description", record.description, edit.description, [](const std::string& text) { return format_json(text); });
  const auto keep_ms = edit.keep_content_for.transform([](io::Duration time) { return io::milliseconds_in(time); });
  set("history.keepContentFor", record.keep_content_ms, keep_ms,
      [](std::int64_t ms) { return config::format_duration(std::chrono::milliseconds(ms)); });
  set("quota", record.quota, edit.quota, shown);
  set("retention", record.retention, edit.retention, shown);
  set("rules", record.rules, edit.rules, shown);
  return {};
}

// If a new or lower quota is less than what the namespace stores, exempts those bytes from the limit of the history.
// The team gets below the quota by deleting, which moves bytes to the history, and that must not block its pushes.
Result<void> exempt_stored_bytes(catalog::Snapshot& view, const Namespace& record, std::uint64_t former_quota,
                                 meta::Commit& commit) {
  if (record.max_bytes() == 0 || (former_quota != 0 && record.max_bytes() >= former_quota)) return {};
  HANSA_TRY(const catalog::NamespaceUsage usage, catalog::Usage(view).of(record.name));
  HANSA_TRY(const std::uint64_t kept, catalog::Usage(view).kept_by(record.name));
  if (usage.bytes + kept <= record.max_bytes()) return {};
  HANSA_TRY(auto stored, catalog::find_for_update<Pending>(view, keys::pending(record.name), commit));
  Pending pending = std::move(stored).value_or(Pending{});
  pending.exempt_bytes = usage.bytes + kept;
  catalog::put_record(commit, keys::pending(record.name), std::move(pending));
  return {};
}

// Only its restore changes a deleted namespace, so that an old file for `hansa apply` does not reopen it unnoticed.
Result<void> undo_deletion(const Edit& edit, const Editor& editor, Outcome& out) {
  if (!editor.is_admin) return no_such_namespace(edit.name);
  if (!edit.restores) {
    return field_error(ErrorCode::wrong_state, "name",
                       fmt::format("this namespace is deleted; `hansa namespaces restore {0}` brings it back, and "
                                   "`hansa namespaces delete {0} --purge` frees its name",
                                   edit.name));
  }
  out.record.deleted_ms = 0;
  out.changes.push_back({'+', "namespace_restored", "namespace " + edit.name});
  return {};
}

Error ambiguous_member(const MemberEdit& edit) {
  return field_error(ErrorCode::invalid, edit.path + "source", "is needed, because several members have this name");
}

// Adds the member or sets its role, and returns its position. An existing member keeps its subject, so that sending a
// list again gives nothing to a new user of the same name.
Result<std::size_t> put_member(const MemberEdit& edit, Outcome& out) {
  std::vector<Member>& members = out.record.members;
  const auto found = find_members(members, edit.member);
  if (found.size() > 1) return ambiguous_member(edit);
  if (found.empty()) {
    if (names_robot(edit.member) && auth::namespace_of_robot(edit.member.name) == out.record.name) {
      return field_error(ErrorCode::invalid, edit.path + "user",
                         "is a robot of this namespace; set its role with `hansa robots update`");
    }
    HANSA_TRY(Member member, edit.resolved);
    out.changes.push_back({'+', "member_added", label_of(member), role_text(member)});
    members.push_back(std::move(member));
    return members.size() - 1;
  }
  Member& member = members[found[0]];
  if (role_text(member) != role_text(edit.member)) {
    out.changes.push_back(
        {'~', "member_changed", label_of(member), role_text(member) + " -> " + role_text(edit.member)});
    member.role = edit.member.role;
    member.suspended = edit.member.suspended;
  }
  return found[0];
}

Result<void> edit_members(const Edit& edit, Outcome& out) {
  std::vector<Member>& members = out.record.members;
  std::set<std::size_t> listed;
  for (const MemberEdit& one : edit.members) {
    HANSA_TRY(const std::size_t position, put_member(one, out));
    if (listed.insert(position).second) continue;
    return field_error(ErrorCode::invalid, one.path + (one.member.is_group ? "group" : "user"), "is listed twice");
  }
  std::vector<std::size_t> removed;
  if (const auto& one = edit.removed_member) {
    removed = find_members(members, one->member);
    if (removed.size() > 1) return ambiguous_member(*one);
    if (removed.empty()) {
      return field_error(ErrorCode::not_found, one->member.is_group ? "group" : "user", "is not a member");
    }
  }
  std::vector<Member> kept;
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (std::ranges::count(removed, i) > 0 || (edit.removes_other_members && !listed.contains(i))) {
      out.changes.push_back({'-', "member_removed", label_of(members[i]), role_text(members[i])});
    } else {
      kept.push_back(std::move(members[i]));
    }
  }
  members = std::move(kept);
  if (members.size() <= max_members) return {};
  return field_error(ErrorCode::invalid, "members", fmt::format("there may be at most {}; use groups", max_members));
}

// Returns true if a member can manage the namespace. A suspended or stale owner cannot.
Result<bool> has_owner(catalog::Snapshot& view, const Namespace& record, const Editor& editor) {
  for (const Member& member : record.members) {
    if (member.suspended || auth::parse_role(member.role) != auth::Role::owner) continue;
    HANSA_TRY(const bool stale, editor.is_stale ? editor.is_stale(view, member) : false);
    if (!stale) return true;
  }
  return false;
}

// An edit that removes or demotes the last owner needs a confirmation, because the team cannot undo it.
Result<void> edit_members_keeping_an_owner(catalog::Snapshot& view, const Edit& edit, const Editor& editor,
                                           Outcome& out) {
  HANSA_TRY(const bool had_owner, has_owner(view, out.record, editor));
  HANSA_RETURN_IF_ERROR(edit_members(edit, out));
  HANSA_TRY(const bool keeps_owner, has_owner(view, out.record, editor));
  out.removes_last_owner = had_owner && !keeps_owner;
  if (!out.removes_last_owner || edit.confirmed) return {};
  return field_error(ErrorCode::wrong_state, "confirm",
                     "this would remove the last owner, and only administrators could manage the namespace; keep an "
                     "owner among the members, or repeat this with confirm (--confirm)");
}

// The API prints whole seconds, so an expiry that a client sends back counts as the stored one.
bool is_same_expiry(std::int64_t one_ms, std::int64_t other_ms) {
  return accounts::format_time(one_ms) == accounts::format_time(other_ms);
}

// Applies the values of `edit`, and returns a description of those that have changed.
std::string set_robot_values(const RobotEdit& edit, RobotRecord& robot) {
  std::string changed;
  const auto set = [&changed](auto& value, const auto& wanted, const std::string& text) {
    if (wanted && std::exchange(value, *wanted) != *wanted) strings::append_item(changed, ", ", text);
  };
  const std::int64_t expires_ms = edit.expires_ms.value_or(0);
  set(robot.role, edit.role, edit.role.value_or(""));
  set(robot.description, edit.description, "description " + format_json(edit.description.value_or("")));
  set(robot.expires_ms, is_same_expiry(robot.expires_ms, expires_ms) ? std::nullopt : edit.expires_ms,
      "expires " + (expires_ms == 0 ? "never" : accounts::format_time(expires_ms)));
  set(robot.disabled, edit.disabled, edit.disabled == true ? "disabled" : "enabled");
  set(robot.suspended, edit.resumes ? std::optional(false) : std::nullopt, "no longer suspended");
  return changed;
}

Result<void> check_robot_edit(const RobotEdit& edit, const std::optional<RobotRecord>& stored, std::int64_t now_ms) {
  using Kind = RobotEdit::Kind;
  if (stored && edit.kind == Kind::create) return field_error(ErrorCode::exists, "name", "this robot already exists");
  if (!stored && edit.kind != Kind::create && edit.kind != Kind::declare) {
    return make_error(ErrorCode::not_found, Subject::request, "the namespace has no robot \"" + edit.name + "\"");
  }
  if (stored && !edit.version.empty() && edit.version != stored->operation) return outdated_version();
  const std::int64_t expires_ms = edit.expires_ms.value_or(0);
  if (expires_ms != 0 && expires_ms <= now_ms && (!stored || !is_same_expiry(stored->expires_ms, expires_ms))) {
    return field_error(ErrorCode::invalid, edit.path + "expiresAt", "is in the past");
  }
  return {};
}

std::string rotation_text(const RobotRecord& rotated, const std::string& changed, std::int64_t now_ms) {
  std::string text = "new secret";
  if (const auto end_ms = end_of_old_secrets(rotated, now_ms)) {
    text += ", the old one is valid until " + accounts::format_time(*end_ms);
  }
  return changed.empty() ? text : text + ", " + changed;
}

Result<void> edit_robot(const catalog::Planning& planning, const RobotEdit& edit, meta::Commit& commit, Outcome& out) {
  const std::string key = keys::robot(out.record.name, edit.name);
  const std::int64_t now_ms = io::unix_ms(planning.wall);
  HANSA_TRY(const auto stored, catalog::find_for_update<RobotRecord>(planning.view, key, commit));
  HANSA_RETURN_IF_ERROR(check_robot_edit(edit, stored, now_ms));
  Outcome::Robot& result = out.robots.emplace_back(stored.value_or(RobotRecord{}));
  RobotRecord& robot = result.record;
  const std::string label = "robot " + edit.name;
  if (edit.kind == RobotEdit::Kind::remove) {
    commit.deletes.push_back(key);
    out.changes.push_back({'-', "robot_deleted", label, robot.role});
    return {};
  }
  if (edit.kind == RobotEdit::Kind::rotate) {
    HANSA_TRY(robot.old_secrets, secrets_kept_by_rotation(*stored, edit.keep_old_for, now_ms));
  }
  const std::string changed = set_robot_values(edit, robot);
  if (!stored || edit.kind == RobotEdit::Kind::rotate) {
    robot.id = out.record.name + "/" + edit.name;
    robot.secret_id = edit.secret.id;
    robot.hash = hash_of_robot_secret(edit.secret.password);
    robot.secret_set_ms = now_ms;
    robot.suspended = false;  // A new secret ends a suspension, which only guards the restored secret.
    if (!stored) robot.created_ms = now_ms;
    if (!stored) robot.unique_id = edit.secret.id;
    result.password = edit.secret.password;
    out.changes.push_back(stored ? Change{'~', "robot_rotated", label, rotation_text(robot, changed, now_ms)}
                                 : Change{'+', "robot_created", label, changed});
  } else if (edit.kind == RobotEdit::Kind::revoke_old) {
    if (std::exchange(robot.old_secrets, {}).empty()) return {};
    out.changes.push_back({'~', "robot_changed", label, "old secret revoked"});
  } else {
    if (changed.empty()) return {};
    out.changes.push_back({'~', "robot_changed", label, changed});
  }
  robot.operation = planning.operation;
  catalog::put_record(commit, key, robot);
  return {};
}

Result<void> edit_robots(const catalog::Planning& planning, const Edit& edit, meta::Commit& commit, Outcome& out) {
  if (edit.robots.empty() && !edit.removes_other_robots) return {};
  HANSA_TRY(const auto before, robots_in(planning.view, edit.name));
  for (const RobotEdit& robot : edit.robots) HANSA_RETURN_IF_ERROR(edit_robot(planning, robot, commit, out));
  if (!edit.removes_other_robots) {
    if (before.size() < max_robots || edit.robots[0].kind != RobotEdit::Kind::create) return {};
    return field_error(ErrorCode::invalid, "name", fmt::format("a namespace may have at most {} robots", max_robots));
  }
  for (const RobotRecord& robot : before) {
    const std::string name = short_name_of(robot);
    if (std::ranges::count(edit.robots, name, &RobotEdit::name) > 0) continue;
    HANSA_RETURN_IF_ERROR(edit_robot(planning, {.kind = RobotEdit::Kind::remove, .name = name}, commit, out));
    out.robots.pop_back();
  }
  return {};
}

// A credential that expires must not obtain a secret that outlives it, nor prolong or enable one that it may know.
Result<void> check_lifetimes(catalog::Snapshot& view, const Edit& edit, std::int64_t latest_ms, const Outcome& out) {
  const auto end_of = [](const RobotRecord& robot) {
    return robot.expires_ms == 0 ? std::numeric_limits<std::int64_t>::max() : robot.expires_ms;
  };
  for (std::size_t i = 0; i < edit.robots.size(); ++i) {
    const RobotRecord& after = out.robots[i].record;
    HANSA_TRY(const auto before, catalog::find_record<RobotRecord>(view, keys::robot(edit.name, edit.robots[i].name)));
    const bool gains = !before || before->secret_id != after.secret_id || end_of(after) > end_of(*before) ||
                       (before->disabled && !after.disabled);
    if (!gains || end_of(after) <= latest_ms) continue;
    return field_error(
        ErrorCode::denied, edit.robots[i].path + "expiresAt",
        "the robot would outlive the token, certificate or API key of this request, which counts until " +
            accounts::format_time(latest_ms) + "; use a password or the web UI, or an earlier expiry");
  }
  return {};
}

Result<void> begin_edit(const catalog::Planning& planning, const Edit& edit, const Editor& editor, meta::Commit& commit,
                        Outcome& out) {
  HANSA_TRY(auto stored, catalog::find_for_update<Namespace>(planning.view, keys::name_space(edit.name), commit));
  if (stored) {
    out.record = *std::move(stored);
    if (out.record.is_deleted()) HANSA_RETURN_IF_ERROR(undo_deletion(edit, editor, out));
    if (edit.kind == Edit::Kind::create) return field_error(ErrorCode::exists, "name", "this namespace already exists");
    if (!edit.version.empty() && edit.version != out.record.operation) return outdated_version();
    return {};
  }
  if (edit.kind == Edit::Kind::update || !editor.is_admin) return no_such_namespace(edit.name);
  out.created = true;
  out.record.name = edit.name;
  out.record.created_ms = io::unix_ms(planning.wall);
  out.changes.push_back({'+', "namespace_created", "namespace " + edit.name});
  return {};
}

void add_activities(const catalog::Planning& planning, const Editor& editor, const Outcome& out, catalog::Plan& plan) {
  const std::vector<Change>& changes = out.changes;
  const std::size_t single = changes.size() <= max_activity_entries ? changes.size() : max_activity_entries - 1;
  std::string rest;
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const Change& change = changes[i];
    if (i >= single) {
      strings::append_item(rest, "; ", change.line());
      continue;
    }
    const catalog::Activity entry{editor.author, std::string(change.action), out.record.name, change.object,
                                  change.detail};
    catalog::add_activity(planning, entry, plan);
  }
  if (rest.empty()) return;
  const std::string object = format_count(changes.size() - single, "more change", "more changes");
  catalog::add_activity(planning, {editor.author, "namespace_changed", out.record.name, object, rest}, plan);
}

}  // namespace

std::string Change::line() const {
  return fmt::format("{} {}{}{}", sign, object, detail.empty() ? "" : ": ", detail);
}

Result<catalog::Plan> plan_edit(const catalog::Planning& planning, const Edit& edit, const Editor& editor,
                                Outcome& outcome) {
  outcome = {};
  meta::Commit commit = catalog::empty_commit(planning);
  HANSA_RETURN_IF_ERROR(begin_edit(planning, edit, editor, commit, outcome));
  const std::uint64_t former_quota = outcome.record.max_bytes();
  HANSA_RETURN_IF_ERROR(edit_settings(edit, editor, outcome));
  HANSA_RETURN_IF_ERROR(exempt_stored_bytes(planning.view, outcome.record, former_quota, commit));
  HANSA_RETURN_IF_ERROR(edit_members_keeping_an_owner(planning.view, edit, editor, outcome));
  if (!outcome.changes.empty()) {
    outcome.record.operation = planning.operation;
    catalog::put_record(commit, keys::name_space(edit.name), outcome.record);
    if (commit.puts.back().value.size() > max_record_bytes) {
      return field_error(ErrorCode::invalid, "members",
                         fmt::format("with the other settings they exceed {} bytes", max_record_bytes));
    }
  }
  HANSA_RETURN_IF_ERROR(edit_robots(planning, edit, commit, outcome));
  if (editor.latest_expiry_ms)
    HANSA_RETURN_IF_ERROR(check_lifetimes(planning.view, edit, *editor.latest_expiry_ms, outcome));
  // Every edit writes a missing open marker, so that it also reopens a namespace whose removal was interrupted.
  HANSA_TRY(const meta::Revision open, planning.view.mod_of(catalog::open_marker_key(edit.name)));
  if (open == 0) {
    commit.compares.push_back({.key = catalog::open_marker_key(edit.name), .equals = 0});
    catalog::put_record(commit, catalog::open_marker_key(edit.name), OpenMarker{});
  }
  if (commit.puts.empty() && commit.deletes.empty()) return catalog::Plan{};
  HANSA_RETURN_IF_ERROR(note_change(planning, edit.name, outcome.created ? 1 : 0, commit));
  catalog::Plan plan = catalog::plan_of(std::move(commit));
  add_activities(planning, editor, outcome, plan);
  return plan;
}

std::vector<std::size_t> find_members(const std::vector<Member>& members, const Member& wanted) {
  std::vector<std::size_t> found;
  for (std::size_t i = 0; i < members.size(); ++i) {
    const Member& one = members[i];
    if (one.is_group != wanted.is_group || (!wanted.source.empty() && one.source != wanted.source)) continue;
    if (one.is_group ? strings::equal_ignoring_case(one.name, wanted.name) : one.name == wanted.name)
      found.push_back(i);
  }
  return found;
}

Result<std::vector<RobotRecord>> robots_in(catalog::Snapshot& view, std::string_view name) {
  HANSA_TRY(const auto stored, view.range(keys::robots_of(name), "", max_robots));
  std::vector<RobotRecord> robots;
  for (const meta::KeyValue& one : stored) {
    HANSA_TRY(RobotRecord robot, catalog::decode<RobotRecord>(one.value));
    robots.push_back(std::move(robot));
  }
  return robots;
}

Result<std::optional<RobotRecord>> find_robot(catalog::Snapshot& view, std::string_view user) {
  HANSA_TRY(const auto home, catalog::find_record<Namespace>(view, keys::name_space(auth::namespace_of_robot(user))));
  if (!home || home->is_deleted()) return std::nullopt;
  user.remove_prefix(auth::robot_prefix.size());
  return catalog::find_record<RobotRecord>(view, std::string(accounts::keys::robot_prefix).append(user));
}

Result<Namespace> require_namespace(catalog::Snapshot& view, std::string_view name, std::string_view version) {
  HANSA_TRY(auto record, catalog::find_record<Namespace>(view, keys::name_space(name)));
  if (!record) return no_such_namespace(name);
  if (!version.empty() && version != record->operation) return outdated_version();
  return *std::move(record);
}

Result<void> note_change(const catalog::Planning& planning, const std::string& name, int added, meta::Commit& commit) {
  const std::string key(keys::index);
  HANSA_TRY(auto stored, catalog::take_for_update<Index>(planning.view, key, commit));
  Index index = std::move(stored).value_or(Index{});
  if (added > 0 && ++index.count > max_namespaces) {
    return field_error(ErrorCode::invalid, "name", fmt::format("there may be at most {} namespaces", max_namespaces));
  }
  if (added < 0 && index.count > 0) --index.count;
  ++index.serial;
  if (index.recent.size() >= remembered_changes) index.recent.erase(index.recent.begin());
  index.recent.push_back({.after = index.operation, .name = name});
  catalog::put_record(commit, key, std::move(index));
  return {};
}

Error no_such_namespace(std::string_view name) {
  const std::string which = is_name(name) ? "the namespace \"" + std::string(name) + "\"" : "this namespace";
  return make_error(ErrorCode::not_found, Subject::request, which + " does not exist, or you have no role in it");
}

Error outdated_version() {
  return field_error(ErrorCode::wrong_state, "version",
                     "another change came first; load the current state and repeat yours");
}

}  // namespace hansa::namespaces
