// The pure rules by which a node decides that it is much slower than the other members, and the report in which it
// tells them. They count rounds instead of time, so that a pause of the process is one bad sample and not a lasting
// one. See docs/design/health.md.
#pragma once

#include <cstddef>
#include <deque>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/peer_records.h"

namespace hansa::cluster {

inline constexpr io::Duration speed_round = std::chrono::milliseconds(500);
inline constexpr int slow_factor = 5;            // A slow member takes this many times as long as the others.
inline constexpr std::size_t speed_samples = 5;  // A latency is the median of this many probes.
inline constexpr int rounds_until_slow = 10;
inline constexpr int rounds_until_recovered = 30;
// Each relapse within rounds_to_forget doubles rounds_until_recovered, at most max_relapses times.
inline constexpr int max_relapses = 4;
inline constexpr int rounds_to_forget = 1200;
// A request waits for an event loop about this often. A node that is merely busy would otherwise seem to have a bad
// link.
inline constexpr int lags_per_request = 8;

struct ResourceKind {
  io::Resource resource;
  std::string_view name;   // In the peer protocol, the status and the metrics.
  std::string_view probe;  // The subject of a sentence that continues with "takes 500 ms".
  io::Duration floor;      // A lower latency is never slow.
  int probe_rounds;        // The interval of the probes while nothing changes.
};
std::span<const ResourceKind> resource_kinds();
const ResourceKind& kind_of(io::Resource resource);

// What a member says about itself in its heartbeats.
struct SpeedReport {
  io::Latencies latencies = {};
  // The resources in which it is slow, or soon will be, each with the latency of the other members.
  io::Latencies slow = {};
  io::Latencies suspected = {};
  io::Duration lag{};      // The longest recent delay of its event loop.
  bool link_busy = false;  // See is_link_busy(). It describes the member's last probe.
};
nlohmann::json encode_speed(const SpeedReport& report);
SpeedReport decode_speed(const nlohmann::json& json);  // Ignores unknown resources and malformed fields.

// Returns the median, or the higher of the two middle values. Returns nullopt if there are no values.
std::optional<io::Duration> upper_median(std::vector<io::Duration> values);

// Returns true if a probe of the link has probably waited behind the node's own traffic. `by_traffic` is the time in
// which the node has recently moved as many bytes as the probe. The probes of other members wait in the same queue.
bool is_link_busy(io::Duration probe, io::Duration by_traffic);

struct LinkProbe {
  io::Duration took;
  io::Duration by_traffic;  // As for is_link_busy().
  io::Duration lag{};       // The sum of SpeedReport::lag at both ends. It lengthens `took`, and not `by_traffic`.
  bool peers_are_loaded = false;  // The link of a peer is full, or those of most peers are busy.
};
// Returns the latency of this node's link, or nullopt if the probe was slow and may have waited in a peer's queue.
std::optional<io::Duration> link_latency(const LinkProbe& probe);

// Follows one resource of this node. Not thread-safe.
class SpeedTracker {
 public:
  explicit SpeedTracker(io::Duration floor) : floor_(floor) {}

  void add(io::Duration sample);
  void add_unfinished(io::Duration so_far);  // Adds a sample for a probe that is still running.
  void forget_samples() { samples_.clear(); }
  std::optional<io::Duration> latency() const;
  // Returns true if the samples are too few, or if the latest suggests that the latency is about to change much.
  bool is_unsettled() const;

  // Ends a round in which the other members have the latency `others`. Their reports may be `stale_rounds` old, so the
  // node waits that much longer before it is slow.
  void judge(std::optional<io::Duration> others, int stale_rounds = 0);
  bool is_slow() const { return slow_; }
  bool is_suspected() const { return !slow_ && contrary_rounds_ > 0; }

 private:
  io::Duration floor_;
  std::deque<io::Duration> samples_;
  bool slow_ = false;
  int contrary_rounds_ = 0;  // Consecutive rounds that contradict slow_.
  int rounds_since_slow_ = rounds_to_forget;
  int relapses_ = 0;
};

// Declares no member slow if every member would be avoided, because one must do the work.
void keep_one_usable(io::PeerRecords::Map& records);

// Returns text such as "a sync of its disk takes 503 ms (other members: 2 ms)", or empty text if the member is not
// slow.
std::string slow_cause(const io::PeerRecord& record);

}  // namespace hansa::cluster
