// Pure functions that assess the health of a cluster from one node's snapshot of all members. The results are advice
// for operators and scripts. Safety never depends on them (H1, H4).
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/plan/member_plan.h"
#include "cluster/membership/membership.h"
#include "cluster/status/traffic_history.h"

namespace hansa::cluster {

struct MemberFigures {
  MemberState state;
  std::optional<catalog::ReplicationWatermark> watermark;  // Empty if the member has not published one yet.
};

struct StatusInput {
  std::string cluster;  // The name or nonce of the cluster. Empty for a single node.
  std::string self;     // The id of the reporting node.
  std::vector<MemberFigures> members;
  catalog::ClusterLayout layout;
  // The revision at which the layout was written.
  catalog::Revision layout_mod = 0;
  catalog::Revision newest = 0;            // The newest revision known to the reporting node.
  std::set<std::string> needed_voters;     // Nodes whose etcd voter is needed for a quorum. Empty if unknown.
  std::vector<std::string> also_degraded;  // Further problems to report, such as those of the metadata store.
  std::string metadata = "{}";             // This and `voters` are JSON objects that status_json() includes.
  std::string voters = "{}";
  std::vector<TrafficHistory::Member> history;  // Recent traffic. Empty if traffic is not measured.
};

// Returns true if the member's watermark has reached the revision of the newest layout. It may still have exceptions.
bool is_full(const StatusInput& input, const MemberFigures& member);
// Returns the members of the layout that are active and alive. Only they can store replicas for a push.
std::vector<const MemberFigures*> serving(const StatusInput& input);

struct MayStop {
  bool may = false;
  std::string reason;  // Explains a refusal. Empty if `may` is true.
};
// Checks whether the cluster keeps working without member `id`: pushes reach their write quorum, every blob of that
// member is available from another one, and etcd keeps its quorum. Members that are down do not count, so the failure
// of a member never turns a refusal into a permission.
MayStop may_stop(std::string_view id, const StatusInput& input);

// Checks whether pushes can continue while member `id` drains, during which its replicas do not count. It does not
// repeat the checks of plan_drain() in catalog/plan/member_plan.h.
MayStop may_drain(std::string_view id, const StatusInput& input);

// Returns one sentence for each problem of the cluster, or none if it is healthy.
std::vector<std::string> degraded(const StatusInput& input);

// A setting that must be equal on all members but differs.
struct Drift {
  std::string rule;
  std::vector<std::vector<std::string>> groups;  // Each group has the same value. An absent setting counts as a value.
};
// Returns the settings that differ between members. Ignores members that publish no settings.
std::vector<Drift> drift(const StatusInput& input);

}  // namespace hansa::cluster
