// MemberHealth has what the health model needs to know about a member that stores blobs on its disk: the checks of its
// voter and its peers, and what the process must wait for before it is ready for the first time. An orchestrator stops
// the next member at that moment. See docs/design/health.md. Private to this module.
//
// Thread safety: use it on the node's executor. Everything in Ports must outlive it.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cluster/status/health_monitor.h"
#include "host/node/node.h"

namespace hansa::node {

class MemberHealth {
 public:
  struct Ports {
    catalog::Catalog& catalog;
    const cluster::Membership& members;
    cluster::HeartbeatMonitor& heartbeats;
    const cluster::Replicator& replicator;
    std::function<OwnVoter()> voter;  // Null if etcd is managed externally.
    std::function<bool()> registered;
    // Null unless the disk is new. Called once, when it has its share of the blobs.
    std::function<void()> on_filled;
  };
  explicit MemberHealth(Ports ports) : ports_(std::move(ports)) {}

  cluster::HealthMonitor::Peers peers();
  void add_checks(std::vector<cluster::HealthCheck>& checks) const;

 private:
  std::string peers_error() const;
  std::string first_wait(const cluster::Condition& own, io::Duration uptime);
  Result<std::string> new_disk_wait(const cluster::Condition& own, io::Duration uptime);

  Ports ports_;
  // The running times at which the new disk had its share, and at which the layout was complete.
  std::optional<io::Duration> filled_at_;
  std::optional<io::Duration> settled_at_;
};

}  // namespace hansa::node
