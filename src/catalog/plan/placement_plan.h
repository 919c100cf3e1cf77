// Planners for layouts with a number of replicas (docs/design/placement.md). The rules of plan.h apply.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "catalog/plan/plan.h"

namespace hansa::catalog {

// What plan_set_replicas() does if the layout has fewer active members than replicas.
enum class TooFewMembers : std::uint8_t {
  refuse,
  accept,  // Every member stores every blob until enough have joined, and placement_problems() says so.
};

// Fails with ErrorCode::invalid if `replicas` is 1, because a push needs two (P1), or exceeds max_replicas.
Result<void> check_replicas(std::uint64_t replicas);

// Sets the number of replicas of each blob, or `all_replicas`. The plan is empty if that changes nothing. Fails as
// check_replicas() does, and with ErrorCode::precondition for too few members.
Result<Plan> plan_set_replicas(const Planning& planning, std::uint64_t replicas,
                               TooFewMembers too_few = TooFewMembers::refuse);

// Returns the layout that follows `layout` with these members and replicas. It has the zones and weights that
// the members have registered.
Result<ClusterLayout> next_layout(const Planning& planning, const ClusterLayout& layout,
                                  std::vector<std::string> members, std::uint64_t replicas);

// Returns the members that a layout with a number of replicas should have now, in ascending order. All live active
// nodes join, and members that are gone or draining leave. A member in `lost` leaves too unless it is alive, or fewer
// than R members or two zones would remain. It joins again when it returns.
Result<std::vector<std::string>> wanted_members(const Planning& planning, const ClusterLayout& layout,
                                                const std::set<std::string>& lost);

}  // namespace hansa::catalog
