// Decides which secrets of a robot are valid, and for how long (ADR 121). All functions are pure, and times are Unix
// milliseconds.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/result.h"
#include "extensions/accounts/records.h"

namespace hansa::namespaces {

inline constexpr io::Duration max_keep_old_secret_for = std::chrono::days(90);
// Several may be valid, so that repeating a rotation whose answer was lost does not end the secret that clients use.
inline constexpr std::size_t max_old_secrets = 4;
inline constexpr io::Duration robot_expiry_notice = std::chrono::days(14);
inline constexpr io::Duration old_secret_idle_time = std::chrono::days(1);

using SecretMatcher = std::function<bool(const std::string& id, const std::string& hash)>;
// Returns the id of the current or unexpired old secret that matches. The caller checks the state of the robot.
std::optional<std::string> find_secret(const accounts::RobotRecord& robot, std::int64_t now_ms,
                                       const SecretMatcher& matches);

// Returns the old secrets that `robot` has after a rotation. Each ends within `keep_for`, and none later than it would
// have ended anyway. Fails with wrong_state if they would be too many, or if that would resume a suspended secret.
Result<std::vector<accounts::OldRobotSecret>> secrets_kept_by_rotation(const accounts::RobotRecord& robot,
                                                                       io::Duration keep_for, std::int64_t now_ms);

// Returns when the last old secret ends, or nullopt if all have ended.
std::optional<std::int64_t> end_of_old_secrets(const accounts::RobotRecord& robot, std::int64_t now_ms);

// Returns true if the robot is enabled and will expire within robot_expiry_notice.
bool expires_soon(const accounts::RobotRecord& robot, std::int64_t now_ms);
// Returns the warning for the owners of such a robot. `expiry` is an RFC 3339 time.
std::string expiry_warning(const std::string& user_name, const std::string& expiry);

using SecretUses = std::map<std::string, std::int64_t>;  // The last use by use_key().
// The id of a robot's first secret is also that of the robot, whose last use is in the same map.
inline std::string use_key(const std::string& secret_id) {
  return "secret/" + secret_id;
}
// Returns the last use of an old secret that has not ended, or nullopt.
std::optional<std::int64_t> last_use_of_old_secrets(const accounts::RobotRecord& robot, const SecretUses& uses,
                                                    std::int64_t now_ms);
// Returns the end of an old secret that is in use and ends within robot_expiry_notice, or nullopt. A secret is in use
// for old_secret_idle_time after each use, and for as long as no client has used the current one.
std::optional<std::int64_t> end_of_used_old_secret(const accounts::RobotRecord& robot, const SecretUses& uses,
                                                   std::int64_t now_ms);
// Returns the warning for the owners of such a robot. `end` is an RFC 3339 time.
std::string old_secret_warning(const std::string& user_name, const std::string& end);

}  // namespace hansa::namespaces
