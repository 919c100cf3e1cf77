// SpeedComparison compares the durations of this node's probes with those in the other members' heartbeats, by the
// rules of speed_rule.h. It hands the verdict to the heartbeats, and all reports to the io::PeerRecords. It needs no
// commit, so it works while a slow member holds up the metadata store. HealthMonitor runs the probes and calls it.
//
// Thread safety: use it on the node's executor. The ports must outlive it.
#pragma once

#include <deque>
#include <map>

#include "base/io/traffic.h"
#include "base/log.h"
#include "cluster/membership/heartbeat_monitor.h"
#include "cluster/speed/speed_rule.h"

namespace hansa::cluster {

class SpeedComparison {
 public:
  struct Ports {
    io::PeerNetwork& peers;
    const Membership& members;
    HeartbeatMonitor& heartbeats;
    io::PeerRecords& records;
    io::Clock& clock;
    Logger& log;
    const io::Traffic* traffic;  // May be null.
  };
  explicit SpeedComparison(Ports ports) : ports_(ports) {}

  static void serve(PeerDispatch& dispatch);    // Registers the handler of the peer verb "echo".
  io::Task<Result<io::Duration>> probe_link();  // Times an echo from one peer. Fails if the time says nothing.

  // Returns how often the comparison needs a probe of `resource`, or nullopt while no peer responds.
  std::optional<io::Duration> probe_interval(io::Resource resource);
  void add(io::Resource resource, const Result<io::Duration>& took);  // After an error, the speed is unknown.
  // Call it once per speed_round, with the time by which that round is late and the age of each unfinished probe.
  void compare(io::Duration lag, const io::Latencies& unfinished);

 private:
  SpeedTracker& tracker_of(io::Resource resource);
  io::Duration link_time_by_traffic();
  bool are_peers_loaded() const;
  void publish(SpeedReport own);

  const Ports ports_;
  std::map<io::Resource, SpeedTracker> trackers_;
  std::map<io::NodeId, HeartbeatMonitor::Report> reports_;  // Of the peers that are not down.
  std::deque<io::Duration> lags_{io::Duration::zero()};     // By how much the latest rounds were late.
  io::NodeId echo_after_ = ports_.members.self();  // The probe of the link goes to the next peer after this id.
  bool link_busy_ = false;
  // The node's traffic at the end of the previous probe of the link.
  std::uint64_t traffic_bytes_ = 0;
  io::MonotonicTime traffic_at_ = ports_.clock.monotonic();
};

}  // namespace hansa::cluster
