// The planners that change a namespace, its members and its robots. The rules of catalog/plan/plan.h apply. Each commit
// also has the entries of the activity log. A refusal names its field like the parsers of requests.h.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/plan/plan_activity.h"
#include "extensions/namespaces/edits.h"

namespace hansa::namespaces {

inline constexpr std::size_t max_namespaces = 100'000;
inline constexpr std::size_t max_record_bytes = 200 * KiB;
inline constexpr std::size_t max_activity_entries = 8;  // Of one commit. The last one sums up the rest.

// Who makes a change. The caller has checked that it is an owner.
struct Editor {
  catalog::Author author;
  bool is_admin = false;
  bool may_publish = false;                           // Whether it may make the namespace internal or public.
  std::optional<std::int64_t> latest_expiry_ms = {};  // If its login expires, no new secret may outlive this Unix time.
  io::Duration minimum_time = {};                     // Only administrators set history.keepContentFor below this.
  // See People::is_stale(). If it is null, no member is stale.
  std::function<Result<bool>(catalog::Snapshot&, const Member&)> is_stale = nullptr;
};

// One difference that an edit makes. line() returns it as text, such as "+ user ann (local): owner".
struct Change {
  char sign = '~';          // '+', '-' or '~'.
  std::string_view action;  // For the audit log and the activity log.
  std::string object;       // Such as "user ann (local)".
  std::string detail = {};

  std::string line() const;
};

// What an edit does, for the answer and the audit log.
struct Outcome {
  Namespace record = {};  // As it is afterwards.
  bool created = false;
  bool removes_last_owner = false;
  bool shortens_history = false;  // A file lowers keepContentFor while the history keeps content.
  std::vector<Change> changes = {};
  std::vector<std::string> kept = {};  // The differences from a file that the edit leaves, each with its reason.
  struct Robot {
    accounts::RobotRecord record;
    std::string password = {};  // Set if the server has just made it.
  };
  std::vector<Robot> robots = {};  // One for each of Edit::robots.
};

// Plans `edit` as one commit, or as none if it changes nothing. Fails with not_found if the namespace, the removed
// member or a robot is missing, with exists for a name that is taken, and with denied for what only administrators may
// do. Fails with wrong_state for an outdated version, a deleted namespace, or the unconfirmed loss of the last owner.
Result<catalog::Plan> plan_edit(const catalog::Planning& planning, const Edit& edit, const Editor& editor,
                                Outcome& outcome);

// Returns the positions of the members with the kind and name of `wanted`, and with its source unless that is empty.
// The short form "workload" finds the member that is stored so, and otherwise those of any issuer.
std::vector<std::size_t> find_members(const std::vector<Member>& members, const Member& wanted);
Result<std::vector<accounts::RobotRecord>> robots_in(catalog::Snapshot& view, std::string_view name);
// Returns the robot with a user name such as "robot/team/ci", or nullopt if it or its namespace is absent or deleted.
Result<std::optional<accounts::RobotRecord>> find_robot(catalog::Snapshot& view, std::string_view user);
// Fails with no_such_namespace(), or with wrong_state if `version` is neither empty nor the current one.
Result<Namespace> require_namespace(catalog::Snapshot& view, std::string_view name, std::string_view version = {});
// Compares and writes the Index. `added` is 1 if the commit creates the namespace, and -1 if it deletes it.
// A commit that changes several namespaces calls it for each.
Result<void> note_change(const catalog::Planning& planning, const std::string& name, int added, meta::Commit& commit);

Error no_such_namespace(std::string_view name);
Error outdated_version();

}  // namespace hansa::namespaces
