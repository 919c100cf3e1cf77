#include "extensions/namespaces/robot_plans.h"

#include <fmt/core.h>

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "base/strings.h"
#include "extensions/accounts/stored.h"
#include "extensions/accounts/times.h"

namespace hansa::namespaces {
namespace {

using accounts::RobotRecord;

constexpr std::size_t replaced_hash_digits = 16;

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
  const std::string scopes = strings::join(edit.scopes.value_or(std::vector<std::string>()), " ");
  set(robot.scopes, edit.scopes, scopes.empty() ? "all repositories of its roles" : "scopes " + scopes);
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

// Refuses scopes that all lie outside the namespace. They were probably meant as relative, like the patterns of rules.
Result<void> check_scopes(const RobotEdit& edit, const std::string& name_space) {
  const auto may_match = [&name_space](std::string_view scope) {
    scope.remove_prefix(scope.find(':') + 1);
    const std::string_view first = scope.substr(0, scope.find_first_of("/:"));
    return first == name_space || first.find_first_of("*?[") != std::string_view::npos;
  };
  if (!edit.scopes || edit.scopes->empty() || std::ranges::any_of(*edit.scopes, may_match)) return {};
  return field_error(
      ErrorCode::invalid, edit.path + "scopes",
      fmt::format("none is in this namespace; use full names, as in repository:{}/app:pull,push", name_space));
}

// Returns the starts of the hashes that no file may give to a robot of the namespace.
std::set<std::string> revoked_secrets(const Namespace& record, const std::vector<RobotRecord>& robots) {
  std::set<std::string> revoked(record.deleted_secrets.begin(), record.deleted_secrets.end());
  for (const RobotRecord& robot : robots) revoked.insert(robot.replaced.begin(), robot.replaced.end());
  return revoked;
}

void remember_deleted_secrets(const RobotRecord& robot, std::vector<std::string>& deleted) {
  deleted.insert(deleted.end(), robot.replaced.begin(), robot.replaced.end());
  deleted.push_back(robot.hash.substr(0, replaced_hash_digits));
  if (deleted.size() > max_deleted_secrets) deleted.erase(deleted.begin(), deleted.end() - max_deleted_secrets);
}

// Makes the current secret an old one. A file's keepOldFor is not a decision to resume a secret that is suspended.
Result<void> retire_secret(const RobotEdit& edit, std::int64_t now_ms, RobotRecord& robot) {
  const bool ends_now = robot.suspended && edit.kind == RobotEdit::Kind::declare;
  auto kept = secrets_kept_by_rotation(robot, ends_now ? io::Duration::zero() : edit.keep_old_for, now_ms);
  if (!kept) {
    Error error = std::move(kept).error();
    error.message.insert(0, edit.path);
    return std::move(error).with_details({{"field", edit.path + "keepOldFor"}});
  }
  robot.old_secrets = *std::move(kept);
  if (robot.replaced.size() >= max_replaced_secrets) robot.replaced.erase(robot.replaced.begin());
  robot.replaced.push_back(robot.hash.substr(0, replaced_hash_digits));
  return {};
}

std::string rotation_text(const RobotRecord& rotated, const std::string& changed, std::int64_t now_ms) {
  std::string text = "new secret";
  if (const auto end_ms = end_of_old_secrets(rotated, now_ms)) {
    text += ", the old one is valid until " + accounts::format_time(*end_ms);
  }
  return changed.empty() ? text : text + ", " + changed;
}

Result<void> edit_robot(const catalog::Planning& planning, const RobotEdit& edit, const std::set<std::string>& revoked,
                        meta::Commit& commit, Outcome& out) {
  const std::string key = keys::robot(out.record.name, edit.name);
  const std::int64_t now_ms = io::unix_ms(planning.wall);
  HANSA_TRY(const auto stored, catalog::find_for_update<RobotRecord>(planning.view, key, commit));
  HANSA_RETURN_IF_ERROR(check_robot_edit(edit, stored, now_ms));
  Outcome::Robot& result = out.robots.emplace_back(stored.value_or(RobotRecord{}));
  RobotRecord& robot = result.record;
  const std::string label = "robot " + edit.name;
  if (edit.kind == RobotEdit::Kind::remove) {
    commit.deletes.push_back(key);
    remember_deleted_secrets(robot, out.record.deleted_secrets);
    out.changes.push_back({'-', "robot_deleted", label, robot.role});
    return {};
  }
  HANSA_RETURN_IF_ERROR(check_scopes(edit, out.record.name));
  const bool is_given = !edit.secret_hash.empty() && edit.secret_hash != robot.hash;
  const bool takes_given = is_given && !revoked.contains(edit.secret_hash.substr(0, replaced_hash_digits));
  if (is_given && !takes_given)
    out.kept.push_back(label + ": the given secret has been replaced or deleted, and stays invalid; give a new one");
  const bool rotates = edit.kind == RobotEdit::Kind::rotate || (stored && takes_given);
  if (rotates) HANSA_RETURN_IF_ERROR(retire_secret(edit, now_ms, robot));
  const std::string changed = set_robot_values(edit, robot);
  if (!stored || rotates) {
    robot.id = out.record.name + "/" + edit.name;
    robot.secret_id = edit.secret.id;
    if (edit.secret_hash.empty()) result.password = edit.secret.password;
    // A new robot whose given secret is revoked gets a random one, which is never shown.
    robot.hash = takes_given ? edit.secret_hash : hash_of_robot_secret(edit.secret.password);
    robot.secret_set_ms = now_ms;
    robot.suspended = false;  // A new secret ends a suspension, which only guards the restored secret.
    if (!stored) robot.created_ms = now_ms;
    if (!stored) robot.unique_id = edit.secret.id;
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

}  // namespace

Result<void> edit_robots(const catalog::Planning& planning, const Edit& edit, meta::Commit& commit, Outcome& out) {
  const bool is_whole_list = edit.other_robots != Edit::OtherRobots::ignore;
  if (edit.robots.empty() && !is_whole_list) return {};
  HANSA_TRY(const auto before, robots_in(planning.view, edit.name));
  const std::set<std::string> revoked = revoked_secrets(out.record, before);
  for (const RobotEdit& robot : edit.robots) HANSA_RETURN_IF_ERROR(edit_robot(planning, robot, revoked, commit, out));
  if (!is_whole_list) {
    if (before.size() < max_robots || edit.robots[0].kind != RobotEdit::Kind::create) return {};
    return field_error(ErrorCode::invalid, "name", fmt::format("a namespace may have at most {} robots", max_robots));
  }
  std::size_t count = edit.robots.size();
  for (const RobotRecord& robot : before) {
    const std::string name = short_name_of(robot);
    if (std::ranges::count(edit.robots, name, &RobotEdit::name) > 0) continue;
    if (edit.other_robots == Edit::OtherRobots::report) {
      out.kept.push_back("robot " + name + ": is not listed; deleteRobots (--delete-robots) deletes it for good");
      ++count;
      continue;
    }
    HANSA_RETURN_IF_ERROR(edit_robot(planning, {.kind = RobotEdit::Kind::remove, .name = name}, revoked, commit, out));
    out.robots.pop_back();
  }
  if (count <= max_robots) return {};
  return field_error(ErrorCode::invalid, "robots",
                     fmt::format("with those that are not listed, there would be more than {}; delete those with "
                                 "deleteRobots (--delete-robots)",
                                 max_robots));
}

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

}  // namespace hansa::namespaces
