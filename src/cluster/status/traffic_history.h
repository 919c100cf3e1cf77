// TrafficHistory records the traffic of each member over the last ten minutes, so that the cluster page can show a full
// chart as soon as it is opened. It is for display only.
//
// The caller passes in samples of the members' byte counters with the current time. Time is divided into steps, and the
// increase between two samples is spread over the steps between them. A counter that decreases, or a new boot id, means
// that the member has restarted. A step without a sample, because the member was down or this node was not running, is
// unknown. Memory is bounded by history_members series of history_steps steps.
//
// Thread safety: not thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "cluster/membership/scaling.h"

namespace hansa::cluster {

inline constexpr io::Duration history_step = std::chrono::seconds(5);
inline constexpr std::size_t history_steps = 120;    // The number of steps that are shown.
inline constexpr std::size_t history_members = 256;  // Further members have no history.
// Members publish their counters every few seconds, and only after a large enough change. An increase is therefore
// attributed to this period before the sample, and not to the whole time since the last change. Both this and
// history_settle are scaled in a large cluster, whose members publish less often (cluster/membership/scaling.h).
inline constexpr io::Duration history_spread = std::chrono::seconds(4);
// Traffic may be reported this late, so a step is shown only this long after its end.
inline constexpr io::Duration history_settle = std::chrono::seconds(3);

class TrafficHistory {
 public:
  // The counters of one live member.
  struct Sample {
    std::string id;
    std::string boot;            // Identifies the run of the process to which the counters belong.
    std::uint64_t sent = 0;      // bytes
    std::uint64_t received = 0;  // bytes
  };
  // Records one sample for each live member. `now` must not decrease between calls.
  void record(const std::vector<Sample>& members, io::MonotonicTime now);

  // Bytes per second for each step, oldest first. nullopt means unknown.
  using Rates = std::vector<std::optional<std::uint64_t>>;
  struct Member {
    std::string id;
    Rates sent;
    Rates received;
  };
  // Returns the series of all members with at least one known step, sorted by id. All series cover the same steps, at
  // most history_steps, and end with the newest complete step.
  std::vector<Member> show(io::MonotonicTime now) const;

 private:
  // The extra steps collect traffic before they are shown.
  static constexpr std::size_t kept_steps =
      history_steps + 4 + static_cast<std::size_t>(scaled_interval(history_settle, history_members) / history_step);
  using Step = std::uint64_t;  // The number of steps since the origin of the clock.
  struct Cell {
    Step step = 0;
    bool known = false;
    double sent = 0;  // bytes
    double received = 0;
  };
  struct Series {
    std::string boot;
    std::uint64_t sent = 0;
    std::uint64_t received = 0;
    io::MonotonicTime sampled;  // The time of the last sample.
    io::MonotonicTime changed;  // The time of the last sample that showed an increase.
    std::array<Cell, kept_steps> cells;
  };
  static void add_sample(Series& series, const Sample& sample, io::MonotonicTime now, io::Duration max_spread);
  static void spread(Series& series, double sent, double received, io::MonotonicTime from, io::MonotonicTime to);
  static Cell& cell(Series& series, Step step);

  std::map<std::string, Series> series_;
  std::size_t members_ = 0;                 // The number of samples in the last call of record().
  std::optional<io::MonotonicTime> first_;  // The time of the first sample.
};

}  // namespace hansa::cluster
