// ClusterClock gives a member the time of its cluster, so that one wrong system clock fails no request (ADR 106).
//
// Tickets, tokens, sessions and revocations carry a time that one member writes and another reads. Each heartbeat
// therefore measures the system clock of a peer, by the midpoint of the round trip (Cristian, "Probabilistic clock
// synchronization", 1989). A member whose clock differs from that of a majority uses the majority's time. Without a
// majority, as between two members, each keeps its own time, and max_skew() says how far apart the clocks are.
//
// Thread safety: all methods are thread-safe. The system clock must outlive this object.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/peer_network.h"
#include "base/mutex.h"

namespace hansa::cluster {

inline constexpr io::Duration clock_tolerance = std::chrono::seconds(10);  // Clocks that differ by less agree.
// A longer round trip gives no measurement, because the error of a measurement is up to half of the round trip.
inline constexpr io::Duration max_clock_round_trip = std::chrono::seconds(2);
// The clock of a silent member counts for this long, so that a restart does not dissolve a majority.
inline constexpr io::Duration max_clock_sample_age = std::chrono::minutes(1);
// The limit of max_skew(). It covers a wrong time zone, and keeps an absurd clock from making tokens last for years.
inline constexpr io::Duration max_tolerated_skew = std::chrono::hours(24);

// By member, including this one: how far its system clock is ahead of this node's. A clock that is behind is negative.
using ClockOffsets = std::map<io::NodeId, io::Duration>;

struct ClockVerdict {
  bool has_majority = true;     // More than half of the clocks agree with the median.
  io::Duration correction{};    // The amount that this node adds to its system clock.
  io::Duration skew{};          // Without a majority, the largest distance from this node's clock to another.
  ClockOffsets differing = {};  // The clocks that differ from the majority or, without one, from this node's clock.
};
ClockVerdict judge_clocks(const ClockOffsets& offsets);

// Returns a sentence for each clock that differs. The sentences contain node ids, like those of degraded().
std::vector<std::string> clock_problems(const ClockVerdict& verdict);

class ClusterClock final : public io::Clock {
 public:
  // Until the first call of update(), and so always on a single node, this clock equals `system`.
  explicit ClusterClock(const io::Clock& system) : system_(system) {}

  // Ignores a jump of the system clock until update() has compared the new time with that of the peers.
  io::WallTime wall() const override;
  io::Duration max_skew() const override { return max_skew_; }
  io::MonotonicTime monotonic() const override { return system_.monotonic(); }
  io::BootTime boot() const override { return system_.boot(); }
  io::Duration oversleep(io::Duration time) const override { return system_.oversleep(time); }

  io::WallTime system_time() const { return system_.wall(); }
  // Records the system_time() with which a peer has just answered a call that began at `sent`.
  void record(const io::NodeId& peer, io::WallTime time, io::BootTime sent);
  // Judges the recent measurements and applies the verdict. Call it once per round of heartbeats. Former members do not
  // count, because a stateless node returns under a new id with the same clock.
  void update(const io::NodeId& self, const std::function<bool(const io::NodeId&)>& is_member);
  ClockVerdict verdict() const;  // Of the last update().

 private:
  // A clock is described by its origin: the time that it would have shown when this machine booted. Unlike an offset,
  // the origin of a peer's clock stays true when this node's system clock jumps.
  struct Sample {
    io::WallTime origin;
    io::BootTime taken;
  };
  static constexpr io::WallTime no_origin = io::WallTime::min();

  const io::Clock& system_;
  std::atomic<io::WallTime> origin_ = no_origin;  // Of the cluster's time. Set only while there are peers.
  std::atomic<io::Duration> max_skew_ = io::Duration();
  mutable Mutex mutex_;
  std::map<io::NodeId, Sample> samples_ HANSA_GUARDED_BY(mutex_);
  ClockVerdict verdict_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cluster
