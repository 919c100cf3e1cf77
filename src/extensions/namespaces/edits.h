// The changes of a namespace as the planners take them (plans.h), and their limits. Pure functions.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/oci/name.h"
#include "base/request.h"
#include "extensions/namespaces/records.h"
#include "extensions/namespaces/robot_login.h"

namespace hansa::namespaces {

inline constexpr std::size_t max_name_bytes = 64;  // Of a namespace or a robot.
inline constexpr std::size_t max_member_name_bytes = 512;
inline constexpr std::size_t max_members = 500;
inline constexpr std::size_t max_robots = 50;  // One commit can replace all of them.
inline constexpr std::size_t max_description_bytes = 1 * KiB;
inline constexpr std::size_t max_repository_description_bytes = 4 * KiB;
inline constexpr std::size_t max_managed_by_bytes = 256;
inline constexpr std::string_view secret_hash_prefix = "sha256:";
inline constexpr std::size_t max_applied_namespaces = 1000;
inline constexpr std::size_t max_request_bytes = 1 * MiB;
inline constexpr io::Duration max_keep_content_for = std::chrono::days(366);

struct MemberEdit {
  std::string path = {};  // What precedes the names of its fields in errors, such as "members[0].".
  Member member = {};     // The source may be empty, and so may the role of one that is removed.
  bool is_stale = false;  // The client has sent back a stale member, which can be kept but not added.
  // `member` with the source and subject that its name has now, or the reason why it cannot be added (members.h). The
  // planner reads it only for a new member. The default applies if another commit has just removed the member.
  Result<Member> resolved = make_error(ErrorCode::conflict, "the members have just been changed; try again");
};

struct RobotEdit {
  // `declare` creates or updates.
  enum class Kind : std::uint8_t { create, update, declare, rotate, revoke_old, remove };
  Kind kind = Kind::update;
  std::string path = {};
  std::string name = {};
  std::optional<std::string> role = {};
  std::optional<std::string> description = {};
  std::optional<std::vector<std::string>> scopes = {};  // An empty list removes the limit.
  std::optional<std::int64_t> expires_ms = {};          // 0 means never.
  std::optional<bool> disabled = {};
  bool resumes = false;            // It ends a suspension.
  std::string version = {};        // If set, the robot must still have this version.
  RobotSecret secret = {};         // Used if it needs a new one.
  std::string secret_hash = {};    // Of the secret that a file declares, in hexadecimal. It replaces `secret.password`.
  io::Duration keep_old_for = {};  // How long a rotation leaves the old secret valid.
};

// A change of one namespace, which is one commit. An absent field keeps its value.
struct Edit {
  enum class Kind : std::uint8_t { create, update, declare };  // `declare` creates or updates.
  Kind kind = Kind::update;
  std::string name = {};
  std::optional<auth::Visibility> visibility = {};
  bool keeps_suspension = false;  // Otherwise `visibility` also replaces a suspended one.
  std::optional<std::string> description = {};
  std::optional<std::string> managed_by = {};
  std::optional<io::Duration> keep_content_for = {};
  std::optional<Json> quota = {};  // For these three, a null value removes the setting.
  std::optional<Json> retention = {};
  std::optional<Json> rules = {};
  std::vector<MemberEdit> members = {};  // To add, or to give another role.
  bool removes_other_members = false;
  std::optional<MemberEdit> removed_member = {};
  std::vector<RobotEdit> robots = {};
  // What happens to the robots that are not in `robots`. A deleted robot cannot be restored.
  enum class OtherRobots : std::uint8_t { ignore, report, remove };
  OtherRobots other_robots = OtherRobots::ignore;
  bool is_applied = false;   // It is an entry of an Application.
  bool restores = false;     // It undoes the deletion of the namespace.
  bool confirmed = false;    // It may remove the last owner, shorten the history, or cover existing names.
  std::string version = {};  // If set, the namespace must still have this version.
};

// The body of `hansa apply`. The edits of a dry run count as confirmed.
struct Application {
  std::vector<Edit> edits;
  bool dry_run = false;
};

struct DescriptionEdit {
  oci::RepositoryName repository;
  std::string text;
  std::string version;
};

bool names_robot(const Member& member);
// Returns true if a namespace or a robot can have the name.
bool is_name(std::string_view name);
// Returns the field of the request that `error` names, or an empty string.
std::string field_of(const Error& error);
// Returns `error` as one about the entry of that position in an Application. The detail "entry" has the position.
Error in_application(Error error, std::size_t position, std::string_view name);

}  // namespace hansa::namespaces
