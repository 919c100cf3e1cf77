// HealthMonitor is the prober of a node. Each probe uses one resource and returns a duration or an error. Errors become
// the faults of the node's Condition, which the rules of readiness.h compare with the conditions in the peers'
// heartbeats. Durations go to the SpeedComparison. It also adds the node's problems to the Condition, and logs them.
// See docs/design/health.md.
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
#include "cluster/membership/heartbeat_monitor.h"
#include "cluster/speed/speed_comparison.h"
#include "cluster/status/ability_tracker.h"
#include "cluster/status/readiness.h"

namespace hansa::cluster {

// A disk whose syncs take this long for slow_disk_time is a problem, also if all members are equally slow.
inline constexpr io::Duration slow_disk_sync = std::chrono::milliseconds(200);
inline constexpr io::Duration slow_disk_time = std::chrono::seconds(20);
inline constexpr std::size_t max_problems_per_heartbeat = 10;  // The metric hansa_problem has them all.

// The test of one resource. Set either `inspect`, or `probe` and `schedule`.
struct HealthCheck {
  std::optional<Ability> ability = {};             // The node lacks it while the test fails.
  std::optional<io::Resource> resource = {};       // Its speed is the duration that the probe returns.
  std::function<std::string()> inspect = nullptr;  // Returns the error, or empty text. Called twice a second.
  std::function<io::Task<Result<io::Duration>>()> probe = nullptr;
  ProbeSchedule schedule = {};  // While the node has peers, the comparison sets the interval for a `resource`.
  // Both are optional, and bring the next probe forward.
  std::function<io::Outcomes()> outcomes = nullptr;
  std::function<bool()> suspected = nullptr;
  // Returns what a time limit of the probe becomes at the present speed of the service.
  std::function<io::Duration(io::Duration)> stretched = std::identity();
  // Optional. Returns true while the running probe does work that counts for the ability, but not for the speed.
  std::function<bool()> is_untimed = nullptr;
};

class HealthMonitor {
 public:
  // The ports of a member. All are null on a single node.
  struct Peers {
    const Membership* members = nullptr;
    HeartbeatMonitor* heartbeats = nullptr;
    std::function<bool()> wants_clients = nullptr;  // Returns false while the node drains or is not a member.
    // Optional. Returns true if the metadata says that a member reaches another one.
    std::function<bool(const io::NodeId&)> reaches_peers = nullptr;
    // Optional. Fills in the fields of the condition that concern replicas.
    std::function<void(Condition&)> describe = nullptr;
    // Optional. Returns what else the process must wait for before it is ready for the first time, like the functions
    // of readiness.h. The second argument is the running time.
    std::function<std::string(const Condition&, io::Duration)> first_wait = nullptr;
    std::optional<SpeedComparison::Ports> speed = {};  // Without them, no member counts as slow.
  };
  // If no check has an ability, the monitor publishes no condition.
  HealthMonitor(io::Clock& clock, Logger& log, Peers peers, std::vector<HealthCheck> checks);

  void run(io::TaskScope& scope);
  std::shared_ptr<const Condition> condition() const;  // Never null.
  io::Latencies latencies() const;                     // Of this node's probes.

 private:
  struct Tracked {
    HealthCheck check;
    AbilityTracker tracker;
  };
  io::Task<void> loop(io::TaskScope& scope);
  void round(io::TaskScope& scope, io::Duration step, io::Duration lag);
  io::Task<void> probe(Tracked& tracked);
  void collect_evidence(const Condition& own);
  std::string decide(const Condition& own);
  void judge_syncs(const io::Latencies& unfinished);
  void log_problems(const Condition& before, const Condition& now);
  void publish(Condition now);

  io::Clock& clock_;
  Logger& log_;
  const Peers peers_;
  std::optional<SpeedComparison> speed_{peers_.speed};
  std::deque<Tracked> tracked_;
  std::vector<PeerEvidence> evidence_;
  SpeedTracker syncs_{kind_of(io::Resource::disk_sync).floor};  // A node without peers has no comparison.
  io::Duration uptime_{};
  bool was_ready_ = false;
  mutable Mutex mutex_;
  std::shared_ptr<const Condition> condition_ HANSA_GUARDED_BY(mutex_) = std::make_shared<const Condition>();
  std::optional<io::Duration> sync_time_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cluster
