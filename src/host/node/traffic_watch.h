// TrafficWatch records the traffic history of all members (cluster/status/traffic_history.h). Once a second it samples
// this node's counters and the liveness records of the other members.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <functional>
#include <vector>

#include "base/io/clock.h"
#include "base/io/scope.h"
#include "base/io/traffic.h"
#include "base/mutex.h"
#include "cluster/status/traffic_history.h"

namespace hansa::node {

inline constexpr io::Duration traffic_sample_interval = std::chrono::seconds(1);

class TrafficWatch {
 public:
  // Returns the counters of the other live members, from their liveness records.
  using Others = std::function<std::vector<cluster::TrafficHistory::Sample>()>;
  struct Self {
    std::string id;
    std::string boot;
  };
  // `clock` and `traffic` must outlive this object. `others` is null on a single node.
  TrafficWatch(io::Clock& clock, const io::Traffic& traffic, Self self, Others others)
      : clock_(clock), traffic_(traffic), self_(std::move(self)), others_(std::move(others)) {}

  void run(io::TaskScope& scope) { scope.spawn("watch traffic", loop()); }
  std::vector<cluster::TrafficHistory::Member> show() const;

 private:
  io::Task<void> loop();
  void sample();

  io::Clock& clock_;
  const io::Traffic& traffic_;
  const Self self_;
  const Others others_;
  mutable Mutex mutex_;
  cluster::TrafficHistory history_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::node
