// LatencyMonitor tells a slow etcd from a failed endpoint and from a lost quorum. It is idle until a call is late. It
// then sends an empty write to all endpoints at once, and takes the time of the first response for etcd's latency, by
// which Endpoints stretches the deadlines. One dead or slow endpoint therefore stretches nothing. The latency counts
// only while most endpoints have a leader and a disk that is not frozen, so an outage is noticed as early as on a fast
// etcd (P6). See docs/design/health.md.
//
// Thread safety: run() needs the store's executor, and the other methods are thread-safe. The ports must outlive it.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <optional>

#include "base/io/scope.h"
#include "base/io/wakeup.h"
#include "store/meta/etcd/endpoints.h"

namespace hansa::meta::etcd {

// How long the store waits for a first measurement before it takes late calls for an outage.
inline constexpr io::Duration max_wait_for_latency = std::chrono::seconds(8);
// A disk on which one fsync takes this long is frozen. These are the three seconds after which pulls may be stale (P6).
inline constexpr io::Duration frozen_after = std::chrono::seconds(3);

// Returns the lowest of the latest measurements, or 0 until they add up to min_measured_time. A slow disk delays every
// commit, whereas a full link delays only those whose packets it loses.
inline constexpr io::Duration min_measured_time = std::chrono::seconds(8);
io::Duration sustained_latency(const std::deque<io::Duration>& samples);

class LatencyMonitor {
 public:
  struct Ports {
    io::Clock& clock;
    Endpoints& endpoints;
    TxnRequest empty_write;                        // Goes through the Raft log and changes nothing.
    std::function<std::size_t()> members;          // The number of nodes, all of which may be measuring.
    std::function<void()> on_switch;               // Called after the monitor has replaced the current endpoint.
    std::function<io::Task<bool>()> disks_frozen;  // See StoreOptions.
    std::function<void()> on_frozen;               // Called repeatedly while is_frozen() is true.
  };
  explicit LatencyMonitor(Ports ports) : ports_(std::move(ports)) {}

  io::Task<void> run();
  // Starts a measurement if the call that has just ended, with or without success, was late.
  void note_call(io::MonotonicTime began);
  // Returns true while etcd has a quorum and the first measurement is running, for at most max_wait_for_latency.
  bool is_undecided() const { return has_quorum_ && ports_.clock.monotonic() < undecided_until_.load(); }
  // Returns true if etcd has a quorum and is or may be slow, so that a late call is not a sign of an outage.
  bool explains_delays() const { return is_undecided() || ports_.endpoints.is_slow(); }
  // Returns sustained_latency() of the measurements. The deadlines follow the highest one instead.
  io::Duration sustained() const { return sustained_; }
  // Returns true if frozen disks have left etcd without a quorum for at least frozen_after.
  bool is_frozen() const { return frozen_; }

 private:
  struct Race;
  io::Task<void> measure_while_slow();
  io::Task<std::optional<io::Duration>> measure(io::Duration deadline);
  io::Task<void> write_to(std::shared_ptr<Channel> channel, io::Duration deadline, Race* race);
  io::Task<void> read_from(std::shared_ptr<Channel> channel, io::Duration deadline, Race* race);
  io::Task<bool> has_applied_more();
  io::Task<void> watch_quorum();
  io::Task<void> check_leader_at(std::shared_ptr<Channel> channel, std::size_t* missing);
  io::Task<void> watch_disks();
  io::Task<void> keep_voters_syncing();
  int pause_factor() const;
  void lose_quorum();
  void publish();

  Ports ports_;
  io::Wakeup late_;
  std::atomic<bool> has_quorum_ = false;  // Known only during measurements.
  std::atomic<bool> frozen_ = false;
  std::atomic<io::Duration> sustained_{};
  std::atomic<io::MonotonicTime> undecided_until_;
  io::MonotonicTime measured_at_;     // The last response to a measurement, or the start of the first one.
  std::deque<io::Duration> samples_;  // The newest measurements since the last fast one.
  bool failed_ = false;               // The last measurement got no response.
  std::uint64_t applied_ = 0;         // The index that etcd had applied then, or 0.
  io::TaskScope* writes_ = nullptr;   // Of the running measurement.
};

}  // namespace hansa::meta::etcd
