// A *grant* is a stored record, or a part of one, that gives access. A restore brings back grants that may have been
// revoked since, so it can suspend them all until the operator has reviewed them (ADR 76).
//
// Thread safety: the functions keep no state. The rules of catalog/plan/plan.h apply to the planner.
#pragma once

#include <array>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/plan/plan.h"

namespace hansa::backup {

inline constexpr std::array grant_kinds = {"user", "role", "public", "robot", "key", "cache", "trust"};

struct Grant {
  std::string kind;  // One of grant_kinds.
  std::string id;
  std::string user = {};  // Set for a local user, a user's role and an API key.
  std::string name_space = {};
  std::string detail = {};  // For the operator.
  bool suspended = false;
};

// Returns the grants of any record. A disabled user has none, nor has a damaged record, which every login refuses.
// Fails with ErrorCode::unsupported for a record of a newer format.
Result<std::vector<Grant>> grants_in(std::string_view key, std::string_view value);

struct GrantPage {
  std::vector<Grant> grants;
  std::string next;  // The key after which the next page starts, or empty at the end.
};

using GrantFilter = std::function<bool(const Grant&)>;

// Both examine a bounded number of records after the key `after`, which is empty at first. A page before the last may
// have no grants. The planner suspends or resumes each grant for which `toggles` is true, and `page` receives those.
Result<GrantPage> read_grants(catalog::Snapshot& view, const std::string& after);
Result<catalog::Plan> plan_toggle(const catalog::Planning& planning, const std::string& after,
                                  const GrantFilter& toggles, GrantPage& page);

}  // namespace hansa::backup
