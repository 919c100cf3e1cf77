// SpeedMonitor probes the resources of this node, applies the rules of speed_rule.h, and hands the result to the
// heartbeats. It writes the io::PeerRecords from that and from the other members' heartbeats. It needs no commit, so it
// works while a slow member holds up the metadata store.
//
// Thread safety: use it on the node's executor. The ports must outlive it, and the scope must be closed before it is
// destroyed.
#pragma once

#include <deque>
#include <functional>
#include <map>

#include "base/io/traffic.h"
#include "base/log.h"
#include "cluster/membership/heartbeat_monitor.h"
#include "cluster/speed/speed_rule.h"

namespace hansa::cluster {

// Uses a resource once, and returns how long that took. An error means that the speed is unknown.
using SpeedProbe = std::function<io::Task<Result<io::Duration>>()>;
using SpeedProbes = std::map<io::Resource, SpeedProbe>;

class SpeedMonitor {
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
  // The monitor adds the probe of the link. It runs no probe while the node has no peer.
  SpeedMonitor(Ports ports, SpeedProbes probes);

  static void serve(PeerDispatch& dispatch);  // Registers the handler of the peer verb "echo".
  io::Task<void> run(io::TaskScope& scope);

 private:
  struct Probed {
    const ResourceKind& kind;
    SpeedProbe probe;
    SpeedTracker tracker;
    int rounds = 0;  // Since the last probe began.
    bool running = false;
  };
  void round(io::TaskScope& scope);
  void advance(io::TaskScope& scope, Probed& probed, SpeedReport& own);
  io::Task<void> sample(Probed& probed);
  io::Task<Result<io::Duration>> probe_link();
  io::Duration link_time_by_traffic();
  void publish(SpeedReport own);

  const Ports ports_;
  std::deque<Probed> probed_;
  std::map<io::NodeId, HeartbeatMonitor::Report> reports_;  // Of the peers that have responded recently.
  std::deque<io::Duration> lags_{io::Duration::zero()};     // By how much the latest rounds were late.
  io::NodeId echo_after_;  // The probe of the link goes to the next peer after this id.
  // The node's traffic at the end of the previous probe of the link.
  std::uint64_t traffic_bytes_ = 0;
  io::MonotonicTime traffic_at_;
};

}  // namespace hansa::cluster
