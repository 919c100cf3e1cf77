#include "catalog/plan/placement_plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "catalog/placement/placement.h"
#include "catalog/plan/member_plan.h"
#include "catalog/plan/plan_parts.h"

namespace hansa::catalog {
namespace {

bool has_several_zones(const ClusterLayout& layout, const std::vector<std::string>& members) {
  return std::ranges::any_of(members, [&](const std::string& id) { return !share_zone(layout, members.front(), id); });
}

Result<void> check_enough_members(const Planning& planning, const ClusterLayout& layout, std::uint64_t replicas) {
  HANSA_TRY(const auto nodes, planning.view.nodes());
  const auto counts = [&](const Member& node) { return counts_for_pushes(node.id, node.record, layout); };
  const auto active = static_cast<std::uint64_t>(std::ranges::count_if(nodes, counts));
  if (active >= replicas) return {};
  return make_error(ErrorCode::precondition,
                    fmt::format("{} replicas need as many active members, but the cluster has {}; add members first",
                                replicas, active));
}

}  // namespace

Result<void> check_replicas(std::uint64_t replicas) {
  if (replicas == all_replicas) return {};
  if (replicas < durable_copies || replicas > max_replicas) {
    return make_error(
        ErrorCode::invalid,
        fmt::format("the number of replicas must be `all` or between 2 and {}, not {}", max_replicas, replicas));
  }
  return {};
}

Result<Plan> plan_set_replicas(const Planning& planning, std::uint64_t replicas, TooFewMembers too_few) {
  HANSA_RETURN_IF_ERROR(check_replicas(replicas));
  HANSA_TRY(const auto layout, require_layout(planning));
  if (layout.record.replicas == replicas) return Plan{};
  if (too_few == TooFewMembers::refuse) HANSA_RETURN_IF_ERROR(check_enough_members(planning, layout.record, replicas));
  HANSA_TRY(const ClusterLayout next, next_layout(planning, layout.record, layout.record.members, replicas));
  return plan_replace(planning, keys::layout, layout.mod, next);
}

Result<ClusterLayout> next_layout(const Planning& planning, const ClusterLayout& layout,
                                  std::vector<std::string> members, std::uint64_t replicas) {
  ClusterLayout next = layout;
  next.number += 1;
  next.previous = layout.members;
  next.previous_attributes = layout.attributes;
  next.previous_replicas = layout.replicas;
  next.members = std::move(members);
  std::ranges::sort(next.members);
  next.replicas = replicas;
  next.write_copies = std::min<std::uint64_t>(durable_copies, next.members.size());
  const bool reassigns = layout.replicas != all_replicas || replicas != all_replicas;
  if (reassigns) next.assigned_since = next.number;
  next.planned_at = reassigns ? planning.view.revision() : 0;
  next.attributes.clear();
  for (const std::string& id : next.members) {
    HANSA_TRY(const auto node, planning.view.node(id));
    if (node && node->record.attributes != MemberAttributes{}) next.attributes[id] = node->record.attributes;
  }
  return next;
}

Result<std::vector<std::string>> wanted_members(const Planning& planning, const ClusterLayout& layout,
                                                const std::set<std::string>& lost) {
  HANSA_TRY(const auto nodes, planning.view.nodes());
  std::vector<std::string> members;
  std::vector<std::string> reserves;  // Nodes that are wanted only for the write quorum.
  std::vector<std::string> dead;
  ClusterLayout registered;  // Has the zones of the nodes that join, too.
  for (const Member& node : nodes) {
    const bool inside = lists_member(layout.members, node.id);
    if (inside && node.record.state == NodeState::draining) reserves.insert(reserves.begin(), node.id);
    if (node.record.state != NodeState::active || node.record.role != NodeRole::store) continue;
    HANSA_TRY(const Revision alive, planning.view.mod_of(keys::alive(node.id)));
    registered.attributes[node.id] = node.record.attributes;
    if (inside || alive != 0) members.push_back(node.id);
    if (!inside && alive == 0) reserves.push_back(node.id);
    if (inside && alive == 0 && lost.contains(node.id)) dead.push_back(node.id);
  }
  for (const std::string& id : dead) {
    std::vector<std::string> rest = members;
    std::erase(rest, id);
    const bool keeps_zones = has_several_zones(registered, rest) || !has_several_zones(registered, members);
    if (rest.size() >= layout.replicas && keeps_zones) members = std::move(rest);
  }
  // Only the operator's decision to forget all members but one may lower the write quorum.
  for (std::string& id : reserves) {
    if (members.size() < durable_copies) members.push_back(std::move(id));
  }
  if (members.empty()) return layout.members;
  std::ranges::sort(members);
  return members;
}

}  // namespace hansa::catalog
