// The planners that change a namespace, its members and its robots. The rules of catalog/plan/plan.h apply. Each commit
// also has the entries of the activity log. A refusal names its field like the parsers of requests.h.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/plan/plan_activity.h"
#include "extensions/namespaces/requests.h"

namespace hansa::namespaces {

inline constexpr std::size_t max_namespaces = 100'000;
inline constexpr std::size_t max_record_bytes = 200 * KiB;
inline constexpr std::size_t max_activity_entries = 8;  // Of one commit. The last one sums up the rest.

// Who makes a change. The caller has checked that it is an owner.
struct Editor {
  catalog::Author author;
  bool is_admin = false;
  bool may_publish = true;                            // Whether it may make the namespace public.
  std::optional<std::int64_t> latest_expiry_ms = {};  // See accounts::latest_expiry_for().
  io::Duration minimum_time = {};                     // See history::Settings.
};

struct Change {
  char sign = '~';          // '+', '-' or '~'.
  std::string_view action;  // For the audit log and the activity log.
  std::string object;       // Such as "user ann (local)".
  std::string detail = {};

  std::string line() const;
};

struct Outcome {
  Namespace record = {};  // As it is afterwards.
  bool created = false;
  std::vector<Change> changes = {};
  struct Robot {
    accounts::RobotRecord record;
    std::string password = {};  // Set if it is new.
  };
  std::vector<Robot> robots = {};  // One for each of Edit::robots.
};

// Fails with not_found if the namespace, the removed member or a robot is missing, with exists for a name that is
// taken or an outdated version, and with denied for what only administrators may do.
Result<catalog::Plan> plan_edit(const catalog::Planning& planning, const Edit& edit, const Editor& editor,
                                Outcome& outcome);

// Returns the positions of the members that `wanted` can mean.
std::vector<std::size_t> find_members(const std::vector<Member>& members, const Member& wanted);
Result<std::vector<accounts::RobotRecord>> robots_in(catalog::Snapshot& view, std::string_view name);
// Fails with no_such_namespace(), or with exists if `version` is neither empty nor the current one.
Result<Namespace> require_namespace(catalog::Snapshot& view, std::string_view name, std::string_view version = {});
// Compares and writes the Index. `added` is 1 if the commit creates the namespace, and -1 if it deletes it.
// A commit that changes several namespaces calls it for each.
Result<void> note_change(const catalog::Planning& planning, const std::string& name, int added, meta::Commit& commit);

Error no_such_namespace(std::string_view name);
Error outdated_version();

}  // namespace hansa::namespaces
