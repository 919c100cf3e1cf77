// StatelessMember maintains the membership of a node on a bucket (catalog/plan/stateless_plan.h). While nothing changes
// it makes no request to the metadata store, where each one may cost money. It has three jobs:
//
// - It registers the node, and does so again if the lease was lost or the registration was removed.
// - It brings the view up to date when heartbeats suggest that it is behind. The view of a commit log advances only on
//   a request, so an idle node would otherwise learn late that a member has come or gone.
// - It removes the last records of former nodes.
//
// Thread safety: use it on one executor. refused() may be called from any thread. The objects in Ports must outlive it.
// Destroying it ends the lease, and with it the registration.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/io/rate_limiter.h"
#include "base/io/scope.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "catalog/plan/stateless_plan.h"
#include "cluster/membership/heartbeat_monitor.h"
#include "cluster/membership/membership.h"
#include "cluster/membership/own_record.h"

namespace hansa::cluster {

inline constexpr io::Duration registration_check_interval = std::chrono::seconds(1);

class StatelessMember {
 public:
  struct Ports {
    meta::MetadataStore& store;
    catalog::Catalog& catalog;
    const Membership& members;
    HeartbeatMonitor& heartbeats;
    io::Clock& clock;
    Logger& log;
  };
  struct Timing {
    io::Duration lease_ttl;
    io::Duration cleanup_interval;
  };
  StatelessMember(Ports ports, catalog::NodeRecord record, Timing timing)
      : ports_(ports), record_(std::move(record)), timing_(timing) {}

  // Registers this node in place of any other with its peer address. Fails as catalog::plan_register() does.
  io::Task<Result<void>> start() { return register_node(catalog::SameAddress::replace); }
  void run(io::TaskScope& scope);
  // See OwnRecord::update_settings(). Call it on the executor of the loops.
  void update_settings(const std::map<std::string, std::string>& changes) { record_.update_settings(changes); }
  // Returns true while the node cannot register again because of its secret or the format of the registry.
  bool refused() const { return refused_; }

 private:
  io::Task<Result<void>> register_node(catalog::SameAddress same_address);
  bool is_registered() const;
  io::Task<Result<void>> restore_registration();
  bool view_may_be_behind();
  io::Task<void> registration_loop();
  io::Task<Result<void>> remove_former_nodes();

  const Ports ports_;
  OwnRecord record_;
  const Timing timing_;
  std::unique_ptr<meta::Lease> lease_;
  catalog::Revision peers_applied_ = 0;  // The newest revision that a peer had reported at the previous check.
  std::vector<std::string> former_;      // The result of catalog::former_nodes() at the previous cleanup.
  io::LogRateLimiter failure_log_limiter_;
  std::atomic<bool> refused_ = false;
};

}  // namespace hansa::cluster
