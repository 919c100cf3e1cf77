// DrainDriver does a member's own part of its drain. It reports the node as not ready, hands its upload sessions over
// to other members, and consents to leaving once they are gone and load balancers have had time to notice. The consent
// is published in the liveness record, where catalog::plan_leave() reads it.
//
// It continues after the node has left, because the node serves requests until the operator stops it.
//
// Thread safety: run() runs on the node's executor. The other methods may be called from any thread. The constructor's
// arguments must outlive this object.
#pragma once

#include <atomic>
#include <optional>
#include <set>
#include <string>

#include "base/io/rate_limiter.h"
#include "registry/service.h"

namespace hansa::node {

// The longest time for which upload sessions delay the end of a drain.
inline constexpr io::Duration max_drain_upload_wait = std::chrono::minutes(10);

class DrainDriver {
 public:
  struct Ports {
    catalog::Catalog& catalog;
    registry::RegistryService& registry;
    io::Clock& clock;
    Logger& log;
  };
  DrainDriver(Ports ports, std::string node, io::Duration stop_delay)
      : ports_(ports), node_(std::move(node)), stop_delay_(stop_delay) {}

  io::Task<void> run();
  // Returns true if this node is draining or has left.
  bool draining() const { return draining_; }
  // Returns the value for catalog::AliveRecord::may_leave_at.
  catalog::Revision may_leave_at() const { return may_leave_at_; }

 private:
  struct Drain {
    catalog::Revision revision = 0;  // The revision of the node record that says "draining".
    io::MonotonicTime began;
    // The sessions that have been on this node since the drain began. Later ones are not awaited, because a steady
    // stream of single-request uploads would then delay the drain forever.
    std::set<std::string> awaited;
  };
  Result<std::optional<catalog::Stored<catalog::NodeRecord>>> own_record() const;
  io::Task<void> step();
  void advance(catalog::Revision revision, std::set<std::string> remaining);

  const Ports ports_;
  const std::string node_;
  const io::Duration stop_delay_;
  std::optional<Drain> drain_;
  io::LogRateLimiter wait_log_limiter_;
  std::atomic<bool> draining_ = false;
  std::atomic<catalog::Revision> may_leave_at_ = 0;
};

}  // namespace hansa::node
