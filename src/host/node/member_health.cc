#include "host/node/member_health.h"

#include <utility>

#include "cluster/membership/own_record.h"
#include "cluster/status/status.h"

namespace hansa::node {
namespace {

// A new member waits at most this long for a complete layout, so that a new cluster is healthy once all are ready.
constexpr io::Duration max_settle_time = std::chrono::seconds(15);
// The time in which the other members notice a new voter.
constexpr io::Duration announce_time = std::chrono::seconds(1);

}  // namespace

cluster::HealthMonitor::Peers MemberHealth::peers() {
  const auto describe = [this](cluster::Condition& own) {
    const cluster::ReplicationProgress progress = ports_.replicator.progress();
    own.share_layout = progress.share_layout;
    own.unobtainable_blobs = progress.unobtainable;
  };
  const auto reaches_peers = [this](const io::NodeId& id) {
    auto view = ports_.catalog.snapshot();
    return view && cluster::read_hints(*view, id.value()).value_or(cluster::AliveHints()).reaches_peers;
  };
  return {.members = &ports_.members,
          .heartbeats = &ports_.heartbeats,
          .reaches_peers = reaches_peers,
          .describe = describe,
          .first_wait = std::bind_front(&MemberHealth::first_wait, this)};
}

void MemberHealth::add_checks(std::vector<cluster::HealthCheck>& checks) const {
  checks.push_back({.ability = cluster::Ability::call_peers, .inspect = [this] { return peers_error(); }});
  if (!ports_.voter) return;
  checks.push_back({.ability = cluster::Ability::vote, .inspect = [this] { return ports_.voter().error; }});
}

std::string MemberHealth::peers_error() const {
  std::string error;
  for (const cluster::MemberState& member : ports_.members.members()) {
    if (member.id == ports_.members.self() || !member.alive) continue;
    if (ports_.heartbeats.responds(member.id)) return {};
    error = "its calls fail (" + ports_.heartbeats.report(member.id).error + "); check the network and the firewall";
  }
  return error;
}

std::string MemberHealth::first_wait(const cluster::Condition& own, io::Duration uptime) {
  // A full disk may prevent the registration and the start of etcd for long. A comparison with the peers then decides,
  // so that members whose disks are all full still get pulls.
  if (own.lacks(cluster::Ability::write_view) && !ports_.on_filled) return {};
  // If etcd is away or full, no member can register, and one that waited for it would not be sent the pulls.
  const bool can_register = !own.lacks(cluster::Ability::read_metadata) && !own.lacks(cluster::Ability::commit);
  if (!ports_.registered() && can_register) return "is registering with the cluster";
  if (ports_.voter) {
    const OwnVoter voter = ports_.voter();
    // Without a quorum no etcd votes, and the next member may have to restart before there is one again.
    const bool excused = own.lacks(cluster::Ability::read_metadata) && !voter.down && !ports_.on_filled;
    if (!voter.wait.empty() && !excused) return voter.wait;
  }
  if (!ports_.on_filled) return {};
  std::string reason = new_disk_wait(own, uptime).value_or("is loading the metadata");
  if (reason.empty()) std::exchange(ports_.on_filled, nullptr)();
  return reason;
}

Result<std::string> MemberHealth::new_disk_wait(const cluster::Condition& own, io::Duration uptime) {
  if (own.share_layout == 0) return std::string(cluster::fetching_share);
  HANSA_TRY(auto input, ports_.catalog.read(cluster::status_input, "", ports_.members.self().value()));
  for (cluster::MemberFigures& member : input.members) {
    if (member.state.id == ports_.members.self()) {
      member.condition = std::make_shared<const cluster::Condition>(own);
    } else {
      member.condition = ports_.heartbeats.condition_of(member.state.id);
    }
  }
  if (std::string reason = cluster::awaited_replicas(input); !reason.empty()) return reason;
  if (input.members.size() == 1) return std::string();
  if (!filled_at_) filled_at_ = uptime;
  if (!cluster::is_layout_changing(input) && !settled_at_) settled_at_ = uptime;
  const bool announced = settled_at_ && uptime - *settled_at_ >= announce_time;
  return std::string(announced || uptime - *filled_at_ >= max_settle_time ? "" : "is joining the layout");
}

}  // namespace hansa::node
