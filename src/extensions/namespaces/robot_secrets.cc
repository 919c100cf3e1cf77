#include "extensions/namespaces/robot_secrets.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/request.h"

namespace hansa::namespaces {
namespace {

std::int64_t within_lifetime(const accounts::RobotRecord& robot, std::int64_t time_ms) {
  return robot.expired_at(time_ms) ? robot.expires_ms : time_ms;
}

}  // namespace

std::optional<std::string> find_secret(const accounts::RobotRecord& robot, std::int64_t now_ms,
                                       const SecretMatcher& matches) {
  if (matches(robot.secret_id, robot.hash)) return robot.secret_id;
  for (const accounts::OldRobotSecret& old : robot.old_secrets) {
    if (now_ms < old.expires_ms && matches(old.id, old.hash)) return old.id;
  }
  return std::nullopt;
}

Result<std::vector<accounts::OldRobotSecret>> secrets_kept_by_rotation(const accounts::RobotRecord& robot,
                                                                       io::Duration keep_for, std::int64_t now_ms) {
  const std::int64_t end_ms = within_lifetime(robot, now_ms + io::milliseconds_in(keep_for));
  std::vector<accounts::OldRobotSecret> kept = robot.old_secrets;
  for (accounts::OldRobotSecret& old : kept) old.expires_ms = std::min(old.expires_ms, end_ms);
  kept.push_back({.id = robot.secret_id, .hash = robot.hash, .expires_ms = end_ms});
  std::erase_if(kept, [now_ms](const accounts::OldRobotSecret& old) { return old.expires_ms <= now_ms; });
  if (robot.suspended && !kept.empty()) {
    return field_error(ErrorCode::wrong_state, "keepOldFor",
                       "a restore has suspended the old secret, which may have been revoked after the backup; rotate "
                       "without keeping it, or ask the operator to resume the robot first");
  }
  if (kept.size() <= max_old_secrets) return kept;
  return field_error(ErrorCode::wrong_state, "keepOldFor",
                     fmt::format("the robot already has {} valid old secrets; wait until one expires, or run `hansa "
                                 "robots revoke-old` when all clients have the current secret",
                                 max_old_secrets));
}

std::optional<std::int64_t> end_of_old_secrets(const accounts::RobotRecord& robot, std::int64_t now_ms) {
  std::int64_t end_ms = 0;
  for (const accounts::OldRobotSecret& old : robot.old_secrets) end_ms = std::max(end_ms, old.expires_ms);
  end_ms = within_lifetime(robot, end_ms);
  return end_ms > now_ms ? std::optional(end_ms) : std::nullopt;
}

bool expires_soon(const accounts::RobotRecord& robot, std::int64_t now_ms) {
  return !robot.disabled && !robot.expired_at(now_ms) &&
         robot.expired_at(now_ms + io::milliseconds_in(robot_expiry_notice));
}

std::string expiry_warning(const std::string& user_name, const std::string& expiry) {
  return fmt::format("{0} expires at {1}; renew it with `hansa robots rotate {0} --keep-old 7d --expires 90d`",
                     user_name, expiry);
}

std::optional<std::int64_t> last_use_of_old_secrets(const accounts::RobotRecord& robot, const SecretUses& uses,
                                                    std::int64_t now_ms) {
  std::optional<std::int64_t> last;
  for (const accounts::OldRobotSecret& old : robot.old_secrets) {
    if (now_ms < old.expires_ms && uses.contains(use_key(old.id)))
      last = std::max(last.value_or(0), uses.at(use_key(old.id)));
  }
  return last;
}

std::optional<std::int64_t> end_of_used_old_secret(const accounts::RobotRecord& robot, const SecretUses& uses,
                                                   std::int64_t now_ms) {
  std::optional<std::int64_t> first;
  for (const accounts::OldRobotSecret& old : robot.old_secrets) {
    const std::int64_t left_ms = within_lifetime(robot, old.expires_ms) - now_ms;
    if (robot.disabled || left_ms <= 0 || left_ms > io::milliseconds_in(robot_expiry_notice)) continue;
    if (!uses.contains(use_key(old.id))) continue;
    const bool is_idle = now_ms - uses.at(use_key(old.id)) >= io::milliseconds_in(old_secret_idle_time);
    if (!is_idle || !uses.contains(use_key(robot.secret_id)))
      first = std::min(first.value_or(old.expires_ms), now_ms + left_ms);
  }
  return first;
}

std::string old_secret_warning(const std::string& user_name, const std::string& end) {
  return fmt::format("clients of {} have recently used an old secret, which ends at {}; give them the current one",
                     user_name, end);
}

}  // namespace hansa::namespaces
