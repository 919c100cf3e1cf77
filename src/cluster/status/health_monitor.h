// HealthMonitor keeps the Condition of this node up to date. It runs the checks that the deployment gives it, collects
// the peers' conditions from the heartbeats, applies the rules of readiness.h and hands the result to the heartbeats.
//
// Thread safety: call run() on the scope's executor, which also runs all callbacks. The const methods are thread-safe.
// The ports must outlive this object, and the scope must be closed before it is destroyed.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/mutex.h"
#include "cluster/membership/member_watch.h"
#include "cluster/status/ability_tracker.h"
#include "cluster/status/readiness.h"

namespace hansa::cluster {

// The test of one ability. Set either `inspect`, or `probe` and `schedule`.
struct HealthCheck {
  Ability ability;
  std::function<std::string()> inspect = nullptr;  // Returns the error, or empty text. Called twice a second.
  std::function<io::Task<Result<void>>()> probe = nullptr;
  ProbeSchedule schedule = {};
  // Both are optional, and bring the next probe forward.
  std::function<io::Outcomes()> outcomes = nullptr;
  std::function<bool()> suspected = nullptr;
  // Returns what a time limit of the probe becomes at the present speed of the service.
  std::function<io::Duration(io::Duration)> stretched = std::identity();
};

class HealthMonitor {
 public:
  // The ports of a member. All are null on a single node.
  struct Peers {
    const Membership* members = nullptr;
    HeartbeatMonitor* heartbeats = nullptr;
    const MemberWatch* watch = nullptr;
    std::function<bool()> wants_clients = nullptr;  // Returns false while the node drains or is not a member.
    // Optional. Returns true if the metadata says that a member reaches another one.
    std::function<bool(const io::NodeId&)> reaches_peers = nullptr;
    // Optional. Fills in the fields of the condition that concern replicas.
    std::function<void(Condition&)> describe = nullptr;
    // Optional. Returns what else the process must wait for before it is ready for the first time, like the functions
    // of readiness.h. The second argument is the running time.
    std::function<std::string(const Condition&, io::Duration)> first_wait = nullptr;
  };
  HealthMonitor(io::Clock& clock, Logger& log, Peers peers, std::vector<HealthCheck> checks);

  void run(io::TaskScope& scope);
  std::shared_ptr<const Condition> condition() const;  // Never null.

 private:
  struct Tracked {
    HealthCheck check;
    AbilityTracker tracker;
  };
  io::Task<void> loop(io::TaskScope& scope);
  void round(io::TaskScope& scope, io::Duration step);
  io::Task<void> probe(Tracked& tracked);
  void collect_evidence(const Condition& own);
  std::string decide(const Condition& own);
  void publish(Condition now);

  io::Clock& clock_;
  Logger& log_;
  const Peers peers_;
  std::deque<Tracked> tracked_;
  std::vector<PeerEvidence> evidence_;
  io::Duration uptime_{};
  bool was_ready_ = false;
  mutable Mutex mutex_;
  std::shared_ptr<const Condition> condition_ HANSA_GUARDED_BY(mutex_) = std::make_shared<const Condition>();
};

}  // namespace hansa::cluster
