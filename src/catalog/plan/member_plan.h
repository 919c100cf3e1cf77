// Planners for cluster membership: liveness leases, watermarks, drains and layout changes. Bootstrap and node start are
// in plan.h, whose rules also apply here.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "base/result.h"
#include "catalog/plan/plan.h"
#include "catalog/records/key_names.h"
#include "catalog/records/member_records.h"
#include "catalog/records/records.h"

namespace hansa::catalog {

inline constexpr std::uint64_t durable_copies = 2;  // The write quorum of a cluster with two or more members (P1).

// Updates liveness/<id>, or recreates it under a new lease. Fails with ErrorCode::conflict if node/<id> belongs to a
// run other than `alive.boot`. Another process is then running as this node, and the caller must stop.
Result<Plan> plan_alive(const Planning& planning, std::string_view id, const AliveRecord& alive, meta::LeaseId lease);

// Replaces NodeRecord::settings, and attaches the record to `lease` unless that is 0. The plan is empty if the settings
// are the same, or if node/<id> is absent or belongs to another run than `node.boot`.
Result<Plan> plan_node_settings(const Planning& planning, std::string_view id, const NodeRecord& node,
                                meta::LeaseId lease);

// Writes the node's watermark. Fails with ErrorCode::conflict as plan_alive() does, or if the node is registered with
// another disk.
Result<Plan> plan_put_watermark(const Planning& planning, std::string_view id, std::string_view boot,
                                const ReplicationWatermark& watermark);

// Sets the node to draining, after which its receipts no longer count. The plan is empty if it is already draining.
// Fails with ErrorCode::not_found for an unknown member, and with ErrorCode::referenced if fewer than two active
// members would remain, or fewer than the layout's number of replicas.
Result<Plan> plan_drain(const Planning& planning, std::string_view id);

// Sets a draining node back to active and keeps its watermark. If the node has already left, allows it to start again
// as a new member. Fails with ErrorCode::not_found if the node is unknown or was forgotten.
Result<Plan> plan_undrain(const Planning& planning, std::string_view id);

// Completes a drain: sets the node to gone and deletes its watermark and liveness lease. Fails with
// ErrorCode::conflict, giving the reason, unless all of the following are true:
// - The node is no longer in the layout.
// - The node is dead, or has consented through AliveRecord::may_leave_at.
// - Every member of the layout is active and has a watermark at or after the layout's revision.
// - Every exception of those watermarks is stored on a write quorum of members or, if the layout has a number of
//   replicas, on its whole placement.
Result<Plan> plan_leave(const Planning& planning, std::string_view id, const TaskLeadership& task);

// Records the operator's decision that a dead member is permanently lost. The layout task removes it afterwards, and
// only then can the write quorum drop to 1. Fails with ErrorCode::conflict while the node is alive, with
// ErrorCode::not_found if it is unknown, and with ErrorCode::referenced if no other member is in the layout or is alive
// and able to join it.
Result<Plan> plan_forget(const Planning& planning, std::string_view id);

// Adds or removes one member, or returns an empty plan if no change is due. Draining members are removed before new
// ones are added, and both wait until the members have replicated everything under the current layout. Three changes do
// not wait: removing a member that is gone, adding back a member whose drain was undone, and adding a live node while
// too few members are alive for the write quorum.
//
// A layout with a number of replicas instead changes to wanted_members() at once (placement_plan.h). `lost` names the
// members that have been down for so long that others should take over their replicas. A changed zone or weight causes
// a new layout in both cases.
//
// The write quorum is 2 once there are two members. It drops to 1 only if the operator forgets all members but one.
Result<Plan> plan_layout_change(const Planning& planning, const TaskLeadership& task,
                                const std::set<std::string>& lost = {});

// Compares the addresses of nodes. Two live members must never have the same client URL or peer address.

// A node compares and writes this key when it registers its addresses, so that two nodes cannot register the same
// address concurrently.
inline constexpr std::string_view address_guard = key_name::addresses;

// Returns true if `a` and `b` are the same non-empty URL or host:port. Ignores case, trailing slashes and a port that
// is the default of the scheme. Does not resolve names.
bool is_same_address(std::string_view a, std::string_view b);

// Fails with ErrorCode::conflict and advice for the operator if `own` shares an address with the live member `id`.
Result<void> check_distinct(const NodeAddresses& own, std::string_view id, const NodeAddresses& other);

}  // namespace hansa::catalog
