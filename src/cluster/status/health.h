// Pure functions that assess the health of a cluster from one node's snapshot of all members. The results are advice
// for operators and scripts. Safety never depends on them (H1, H4).
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/peer_records.h"
#include "base/io/traffic.h"
#include "catalog/plan/member_plan.h"
#include "cluster/membership/member_names.h"
#include "cluster/membership/membership.h"
#include "cluster/status/answers.h"
#include "cluster/status/blob_count.h"
#include "cluster/status/condition.h"
#include "cluster/status/traffic_history.h"

namespace hansa::cluster {

struct MemberFigures {
  MemberState state;
  std::optional<catalog::ReplicationWatermark> watermark;  // Empty if the member has not published one yet.
  bool silent = false;                                     // It does not respond to the reporting node's heartbeats.
  std::string error = {};                                  // Why it does not, if that is known.
  bool scanning = false;                                   // See AliveHints.
  std::shared_ptr<const Condition> condition = nullptr;    // Null if it does not respond or reports none.
  io::PeerRecord speed = {};
  // These are as of its last heartbeat, and have no effect on the health.
  io::Backlog backlog = {};
  std::uint64_t cut_downloads = 0;
  io::Avoidances avoided = {};
};

struct StatusInput {
  std::string cluster;  // The name or nonce of the cluster. Empty for a single node.
  std::string self;     // The id of the reporting node.
  std::vector<MemberFigures> members;
  MemberNames names;
  catalog::ClusterLayout layout;
  // The revision at which the layout was written.
  catalog::Revision layout_mod = 0;
  catalog::Revision newest = 0;                  // The newest revision known to the reporting node.
  std::uint32_t format = catalog::first_format;  // The format of the registry.
  std::set<std::string> needed_voters;           // Nodes whose etcd voter is needed for a quorum. Empty if unknown.
  std::vector<std::string> also_degraded;        // Further problems to report, such as those of the metadata store.
  bool metadata_writable = true;                 // False if the metadata store has no quorum or no space.
  BlobCount blobs;                               // Needed only while a member is down, or with a number of replicas.
  answers::MetadataStatus metadata = {};
  answers::Voters voters = {};
  std::vector<TrafficHistory::Member> history;  // Recent traffic. Empty if traffic is not measured.
  std::vector<std::string> balancing = {};      // The clients whose pulls are not spread over all members.
  // Set if the blobs are in a bucket. There is then no layout.
  std::optional<answers::BucketStatus> bucket = std::nullopt;
  bool bucket_writable = true;                          // False while the requests to a bucket fail.
  std::optional<std::string> read_only = std::nullopt;  // The operator's reason, while the registry is read-only.
};

// Returns true if the member's watermark has reached the revision of the newest layout. It may still have exceptions.
// This is unrelated to a full disk (MemberLoad::full).
bool is_full(const StatusInput& input, const MemberFigures& member);
// Returns the members of the layout that are active and alive and can store the replicas of a push.
std::vector<const MemberFigures*> serving(const StatusInput& input);

struct MayStop {
  bool may = false;
  std::string reason;        // Explains a refusal. Empty if `may` is true.
  std::string warning = {};  // Names a drawback of a stop that is allowed.
};
// Checks whether the cluster keeps working without member `id`: pushes reach their write quorum, every blob of that
// member is available from another one, and etcd keeps its quorum. Members that are down, or not ready because of a
// fault, do not count, so the failure of a member never turns a refusal into a permission.
// A slow member causes only a warning, because a distant member or a hard disk stays slow for ever.
MayStop may_stop(std::string_view id, const StatusInput& input);

// Checks whether pushes can continue while member `id` drains, during which its replicas do not count. It does not
// repeat the checks of plan_drain() in catalog/plan/member_plan.h.
MayStop may_drain(std::string_view id, const StatusInput& input);

inline constexpr std::string_view fetching_share = "is fetching its share of the blobs";
// Returns why the reporting node, which has started on a new disk, must not become ready yet, as the end of a sentence
// that begins with "this node". It waits until it has fetched its assigned blobs. With a number of replicas, it also
// waits until the member that it replaces has left the layout and the other ready members have theirs, unless their
// disks are full. Returns empty text once the wait is over.
std::string awaited_replicas(const StatusInput& input);
// Returns true if all members are alive, and one is not yet in the layout or has not yet confirmed the newest one.
bool is_layout_changing(const StatusInput& input);

// Returns one sentence for each problem of the cluster, or none if it is healthy. Like the reasons above, the sentences
// contain node ids, which MemberNames::in_text() turns into names.
std::vector<std::string> degraded(const StatusInput& input);

enum class Health : std::uint8_t {
  healthy,   // A push and a pull succeed through every member, and nothing needs attention.
  degraded,  // There is a problem or drift, but pushes through the reporting node work.
  down,      // Pushes through the reporting node fail. Pulls may still work.
};
Health health_of(const StatusInput& input);
std::string_view to_string(Health health);

// Returns how many referenced blobs lack a replica on some member of the layout. While such a member is down,
// that is all that are assigned to it. Otherwise it is the most that one member lacks, which is a lower bound.
std::uint64_t under_replicated_blobs(const StatusInput& input);

// Returns how many referenced blobs only members that are down can have. It may be a lower bound.
std::uint64_t unavailable_blobs(const StatusInput& input);
// Returns true if enough members are down to make blobs unavailable, and the count does not include them all yet.
bool may_have_uncounted_losses(const StatusInput& input);

// Returns true if a member counts as alive. Leases do not expire or renew while the metadata store is unreachable, so
// the heartbeats alone decide then.
constexpr bool is_alive(bool has_lease, bool responds, bool store_reachable) {
  return responds && (has_lease || !store_reachable);
}

// A setting that must be equal on all members but differs.
struct Drift {
  std::string rule;
  std::vector<std::vector<std::string>> groups;  // Each group has the same value. An absent setting counts as a value.
};
// Returns the settings that differ between members. Ignores members that publish no settings.
std::vector<Drift> drift(const StatusInput& input);

}  // namespace hansa::cluster
