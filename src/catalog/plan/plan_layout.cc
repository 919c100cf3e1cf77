#include <algorithm>

#include <fmt/core.h>
#include <iterator>
#include <tuple>

#include "base/mutant.h"
#include "catalog/placement/placement.h"
#include "catalog/plan/member_plan.h"
#include "catalog/plan/placement_plan.h"
#include "catalog/plan/plan_parts.h"

namespace hansa::catalog {

namespace {

using Node = Stored<NodeRecord>;

// A commit has a limited number of compares. If a further member changes just before the commit, the effect is the same
// as if it had changed just after it.
constexpr std::size_t max_compared_members = 50;

Error no_member(std::string_view id) {
  return make_error(ErrorCode::not_found,
                    "there is no member " + std::string(id) + "; `hansa cluster status` lists them");
}

Result<Node> require_node(const Planning& planning, std::string_view id) {
  HANSA_TRY(auto node, planning.view.node(id));
  if (node && node->record.drained) {
    return make_error(ErrorCode::not_found, "node " + std::string(id) + " was drained and has left; it may be stopped");
  }
  if (!node || node->record.state == NodeState::gone) return no_member(id);
  return *std::move(node);
}

Result<Node> require_own_run(const Planning& planning, std::string_view id, std::string_view boot) {
  HANSA_TRY(auto node, require_node(planning, id));
  if (node.record.boot == boot) return node;
  return make_error(ErrorCode::conflict, "another process was started as node " + std::string(id) +
                                             " after this one, so this process can no longer issue receipts; stop it, "
                                             "and give each process its own data directory");
}

bool may_join(const Member& node, const ClusterLayout& layout) {
  return !lists_member(layout.members, node.id) && node.record.state == NodeState::active &&
         node.record.role == NodeRole::store;
}

}  // namespace

Result<Plan> plan_alive(const Planning& planning, std::string_view id, const AliveRecord& alive, meta::LeaseId lease) {
  HANSA_TRY(const auto node, require_own_run(planning, id, alive.boot));
  HANSA_TRY(const Revision before, planning.view.mod_of(keys::alive(id)));
  Draft draft(planning.operation);
  draft.same(keys::node(id), node.mod);
  draft.replace(keys::alive(id), before, alive, lease);
  return std::move(draft).plan();
}

Result<Plan> plan_node_settings(const Planning& planning, std::string_view id, const NodeRecord& node,
                                meta::LeaseId lease) {
  HANSA_TRY(auto stored, planning.view.node(id));
  if (!stored || stored->record.boot != node.boot || stored->record.settings == node.settings) return Plan{};
  stored->record.settings = node.settings;
  return plan_replace(planning, keys::node(id), stored->mod, stored->record, lease);
}

Result<Plan> plan_put_watermark(const Planning& planning, std::string_view id, std::string_view boot,
                                const ReplicationWatermark& watermark) {
  HANSA_TRY(const auto node, require_own_run(planning, id, boot));
  if (node.record.disk != watermark.disk) {
    return make_error(ErrorCode::conflict, "node " + std::string(id) + " is registered with another disk; restart it");
  }
  if (watermark.exceptions.size() > max_exceptions) {
    return make_error(ErrorCode::too_many,
                      fmt::format("the watermark of node {} would have {} exceptions; the limit is {}", id,
                                  watermark.exceptions.size(), max_exceptions));
  }
  HANSA_TRY(const auto before, planning.view.watermark(id));
  ReplicationWatermark record = watermark;
  if (before && record.extra.empty()) record.extra = before->record.extra;
  Draft draft(planning.operation);
  draft.same(keys::node(id), node.mod);
  draft.replace(keys::watermark(id), before ? before->mod : 0, record);
  return std::move(draft).plan();
}

Result<Plan> plan_drain(const Planning& planning, std::string_view id) {
  HANSA_TRY(auto node, require_node(planning, id));
  if (node.record.state == NodeState::draining) return Plan{};
  HANSA_TRY(const auto layout, require_layout(planning));
  const std::uint64_t needed = std::max(durable_copies, layout.record.replicas);
  std::size_t others = 0;
  Draft draft(planning.operation);
  for (const std::string& member : layout.record.members) {
    if (member == id || others == needed) continue;
    HANSA_TRY(const auto record, planning.view.node(member));
    if (!record || record->record.state != NodeState::active) continue;
    // Prevents two concurrent drains from each relying on the other member.
    draft.same(keys::node(member), record->mod);
    ++others;
  }
  if (others < durable_copies) {
    return make_error(ErrorCode::referenced,
                      "without node " + std::string(id) +
                          " fewer than two active members would remain; add another member first, or stop this one "
                          "and `hansa cluster forget` it to run with one replica");
  }
  if (others < needed) {
    return make_error(ErrorCode::referenced,
                      fmt::format("without node {} too few active members would remain for {} replicas; add another "
                                  "member first, or lower the number of replicas",
                                  id, needed));
  }
  node.record.state = NodeState::draining;
  draft.replace(keys::node(id), node.mod, node.record);
  return std::move(draft).plan();
}

Result<Plan> plan_undrain(const Planning& planning, std::string_view id) {
  HANSA_TRY(auto node, planning.view.node(id));
  const bool has_left = node && node->record.drained;
  if (!node || (node->record.state == NodeState::gone && !has_left)) return no_member(id);
  // Write the record even if the view shows it as active, because a drain commit may still be in transit (H8).
  if (!has_left) node->record.state = NodeState::active;  // A node that has left becomes active at its next start.
  node->record.drained = false;
  return plan_replace(planning, keys::node(id), node->mod, node->record);
}

namespace {

Error cannot_leave(std::string_view id, std::string reason) {
  return make_error(ErrorCode::conflict, "node " + std::string(id) + " cannot leave yet: " + std::move(reason));
}

using MemberWatermarks = std::vector<std::tuple<std::string, NodeRecord, ReplicationWatermark>>;

// Checks that every exception of every watermark is stored on enough layout members.
Result<void> check_exceptions(const Planning& planning, std::string_view id, const ClusterLayout& layout,
                              const MemberWatermarks& watermarks) {
  const Placement placement(layout);
  const std::uint64_t needed = placement.is_partial() ? placement.replicas() : layout.write_copies;
  for (const auto& [member, ignored, watermark] : watermarks) {
    for (const oci::Digest& digest : watermark.exceptions) {
      HANSA_TRY(const Revision since, planning.view.referenced_since(digest));
      if (since == 0) continue;
      const auto replicas = std::ranges::count_if(watermarks, [&](const auto& other) {
        return placement.holding(std::get<0>(other), std::get<1>(other), &std::get<2>(other), digest, since) ==
               Holding::certain;
      });
      if (static_cast<std::uint64_t>(replicas) < needed) {
        return cannot_leave(id, fmt::format("{} of {} required members have {}", replicas, needed, digest.text()));
      }
    }
  }
  return {};
}

}  // namespace

Result<Plan> plan_leave(const Planning& planning, std::string_view id, const TaskLeadership& task) {
  HANSA_TRY(auto node, require_node(planning, id));
  if (node.record.state != NodeState::draining) return cannot_leave(id, "it is not draining");
  HANSA_TRY(const auto layout, require_layout(planning));
  if (lists_member(layout.record.members, id)) return cannot_leave(id, "it is still in the layout");
  HANSA_TRY(const auto alive, planning.view.alive(id));
  if (alive && alive->record.may_leave_at.value_or(node.mod) != node.mod) {
    return cannot_leave(id, "it is still serving its clients");
  }
  Draft draft(planning.operation);
  draft.same_create(task.key, task.create).same(std::string(keys::layout), layout.mod);
  MemberWatermarks watermarks;
  for (const std::string& member : layout.record.members) {
    HANSA_TRY(auto other, planning.view.node(member));
    HANSA_TRY(auto watermark, planning.view.watermark(member));
    if (!other || other->record.state != NodeState::active)
      return cannot_leave(id, "member " + member + " is not active");
    if (!watermark || watermark->record.disk != other->record.disk)
      return cannot_leave(id, "member " + member + " is still backfilling");
    const auto at = watermark->record.at.find(layout.record.number);
    if ((at == watermark->record.at.end() || at->second < layout.mod) && !mutant(Mutant::drained_too_early)) {
      return cannot_leave(id, "member " + member + " has not replicated all blobs yet");
    }
    if (watermarks.size() < max_compared_members) {
      draft.same(keys::node(member), other->mod).same(keys::watermark(member), watermark->mod);
    }
    watermarks.emplace_back(member, std::move(other->record), std::move(watermark->record));
  }
  HANSA_RETURN_IF_ERROR(check_exceptions(planning, id, layout.record, watermarks));
  node.record.state = NodeState::gone;
  node.record.drained = true;
  draft.replace(keys::node(id), node.mod, node.record);
  for (const std::string& key : {keys::watermark(id), keys::alive(id)}) {
    HANSA_TRY(const Revision mod, planning.view.mod_of(key));
    if (mod != 0) draft.erase(key, mod);
  }
  return std::move(draft).plan();
}

Result<Plan> plan_forget(const Planning& planning, std::string_view id) {
  HANSA_TRY(auto node, require_node(planning, id));
  HANSA_TRY(const Revision alive, planning.view.mod_of(keys::alive(id)));
  if (alive != 0) {
    return make_error(
        ErrorCode::conflict,
        "node " + std::string(id) + " is alive; drain it instead, or stop it and wait for its lease to expire");
  }
  HANSA_TRY(const auto layout, require_layout(planning));
  bool other = false;
  Draft draft(planning.operation);
  HANSA_TRY(const auto nodes, planning.view.nodes());
  for (const Member& member : nodes) {
    if (member.id == id || member.record.state != NodeState::active) continue;
    // A live node serves requests before it is added to the layout, which is then certain to follow.
    HANSA_TRY(const Revision alive_mod, planning.view.mod_of(keys::alive(member.id)));
    const bool joining = alive_mod != 0 && may_join(member, layout.record);
    if (!joining && !lists_member(layout.record.members, member.id)) continue;
    draft.same(keys::node(member.id), member.mod);
    other = true;
    break;
  }
  if (!other) return make_error(ErrorCode::referenced, "node " + std::string(id) + " is the only member left");
  node.record.state = NodeState::gone;
  draft.replace(keys::node(id), node.mod, node.record);
  draft.same(keys::alive(id), 0);
  HANSA_TRY(const Revision watermark, planning.view.mod_of(keys::watermark(id)));
  if (watermark != 0) draft.erase(keys::watermark(id), watermark);
  return std::move(draft).plan();
}

namespace {

struct LayoutChange {  // At most one of `leaves` and `joins` is set.
  const Member* leaves = nullptr;
  const Member* joins = nullptr;
  bool immediate = false;  // True if the change does not wait for pending replication.
};

// Returns a live node outside the layout if too few members can issue receipts, and null otherwise. Waiting would not
// help, because the layout never settles if a member died before writing its watermark.
Result<const Member*> member_needed_for_quorum(const Planning& planning, const std::vector<Member>& nodes,
                                               const ClusterLayout& layout) {
  std::uint64_t serving = 0;
  const Member* newcomer = nullptr;
  for (const Member& node : nodes) {
    HANSA_TRY(const Revision alive, planning.view.mod_of(keys::alive(node.id)));
    if (alive == 0) continue;
    if (counts_for_pushes(node.id, node.record, layout)) ++serving;
    if (newcomer == nullptr && may_join(node, layout)) newcomer = &node;
  }
  return serving < layout.write_copies ? newcomer : nullptr;
}

// Chooses the next change, in this order of priority: remove a member that is gone, add back one whose drain was
// undone, add one that the write quorum needs, remove a draining member if enough others remain, add a new member.
Result<LayoutChange> next_change(const Planning& planning, const std::vector<Member>& nodes,
                                 const ClusterLayout& layout) {
  const auto inside = [&](const Member& node) { return lists_member(layout.members, node.id); };
  const auto can_join = [&](const Member& node) { return may_join(node, layout); };
  for (const Member& node : nodes) {
    if (inside(node) && node.record.state == NodeState::gone && layout.members.size() > 1)
      return LayoutChange{&node, nullptr, true};
  }
  for (const Member& node : nodes) {
    if (!can_join(node)) continue;
    // Only a former layout member that has not left has a watermark. Pushes may be waiting for it.
    HANSA_TRY(const auto watermark, planning.view.watermark(node.id));
    if (watermark && watermark->record.disk == node.record.disk) return LayoutChange{nullptr, &node, true};
  }
  const auto newcomer = std::ranges::find_if(nodes, can_join);
  if (newcomer != nodes.end()) {
    HANSA_TRY(const Member* awaited, member_needed_for_quorum(planning, nodes, layout));
    if (awaited != nullptr) return LayoutChange{nullptr, awaited, true};
  }
  for (const Member& node : nodes) {
    if (inside(node) && node.record.state == NodeState::draining && layout.members.size() > durable_copies) {
      return LayoutChange{&node, nullptr, false};
    }
  }
  return newcomer == nodes.end() ? LayoutChange{} : LayoutChange{nullptr, &*newcomer, false};
}

// Returns true if every member except `leaver` has everything that was referenced when the layout was created. The
// leaver is exempt because it may never get there, for example if its disk is full.
Result<bool> settled(const Planning& planning, const Stored<ClusterLayout>& layout, const Member* leaver) {
  for (const std::string& member : layout.record.members) {
    if (leaver != nullptr && leaver->id == member) continue;
    HANSA_TRY(const auto node, planning.view.node(member));
    HANSA_TRY(const auto watermark, planning.view.watermark(member));
    if (!node || !watermark || watermark->record.disk != node->record.disk) return false;
    const auto at = watermark->record.at.find(layout.record.number);
    if (at == watermark->record.at.end() || at->second < layout.mod) return false;
  }
  return true;
}

// Returns the members that a layout with `replicas: all` should have next. They differ in at most one.
Result<std::vector<std::string>> next_members(const Planning& planning, const Stored<ClusterLayout>& layout) {
  HANSA_TRY(const auto nodes, planning.view.nodes());
  HANSA_TRY(const LayoutChange due, next_change(planning, nodes, layout.record));
  std::vector<std::string> members = layout.record.members;
  if (due.joins == nullptr && due.leaves == nullptr) return members;
  // Unless the change is urgent or the layout has a single member, wait until the current layout is settled.
  if (!due.immediate && members.size() != 1) {
    HANSA_TRY(const bool ready, settled(planning, layout, due.leaves));
    if (!ready) return members;
  }
  if (due.joins != nullptr) {
    members.push_back(due.joins->id);
  } else {
    std::erase(members, due.leaves->id);
  }
  return members;
}

}  // namespace

Result<Plan> plan_layout_change(const Planning& planning, const TaskLeadership& task,
                                const std::set<std::string>& lost) {
  HANSA_TRY(const auto layout, require_layout(planning));
  const ClusterLayout& now = layout.record;
  HANSA_TRY(auto members,
            now.replicas == all_replicas ? next_members(planning, layout) : wanted_members(planning, now, lost));
  HANSA_TRY(const ClusterLayout next, next_layout(planning, now, std::move(members), now.replicas));
  std::vector<std::string> before = now.members;
  std::ranges::sort(before);
  std::vector<std::string> changed;
  std::ranges::set_symmetric_difference(before, next.members, std::back_inserter(changed));
  if (changed.empty() && next.attributes == now.attributes) return Plan{};
  Draft draft(planning.operation);
  draft.same_create(task.key, task.create);
  changed.resize(std::min(changed.size(), max_compared_members));
  for (const std::string& id : changed) {
    HANSA_TRY(const Revision mod, planning.view.mod_of(keys::node(id)));
    draft.same(keys::node(id), mod);
  }
  draft.replace(keys::layout, layout.mod, next);
  return std::move(draft).plan();
}

}  // namespace hansa::catalog
