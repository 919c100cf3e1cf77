// HeartbeatMonitor pings the other members a few times a second to learn which of them respond and how much they are
// sending to clients. A liveness lease only shows that a member was alive some seconds ago, which is too old for
// choosing the target of a redirect or a relay. It writes the state of each member to the io::PeerRecords.
//
// In a large cluster, a round reaches only some members (see choose_pings()). A response then names the members whose
// state has just changed, and the caller pings those itself, so a failure is soon known everywhere. This is the
// dissemination of SWIM (Das, Gupta and Motivala, 2002), except that a node believes only its own pings (ADR 53).
//
// The pings run on the control loop, in both directions, so they do not wait behind downloads.
//
// Thread safety: call run() on the scope's executor. The other methods are thread-safe. The constructor's arguments
// must outlive this object, and the scope must be closed before it is destroyed.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/control_loop.h"
#include "base/io/peer_network.h"
#include "base/io/peer_records.h"
#include "base/io/scope.h"
#include "base/io/traffic.h"
#include "base/log.h"
#include "base/mutex.h"
#include "cluster/membership/membership.h"
#include "cluster/peer_dispatch.h"

namespace hansa::cluster {

// The pings of a round that go to the members in turn. The rest of max_fan_out goes to urgent ones, if there are any.
inline constexpr std::size_t rotating_pings = 4;

// From the most urgent to the least.
enum class PingUrgency : std::uint8_t {
  // The member is new to this node, has restarted, or its liveness lease has ended or begun. This happens once per such
  // event, so it is exempt from the limit, and a starting node knows all members after one round.
  record_changed,
  in_doubt,  // Another node has seen the member in another state than this one has.
  followed,  // A request on this node depends on the member.
  failing,   // The member has stopped responding a moment ago.
  routine,
};

struct PingCandidate {
  io::NodeId id;
  PingUrgency urgency = PingUrgency::routine;
  std::uint64_t last_round = 0;  // The round in which it was last pinged.
  std::uint64_t order = 0;       // Breaks ties. It differs between nodes, so that they do not all ping the same member.
};

// Returns the members to ping in one round. A node with at most max_fan_out peers pings all of them. With more, it
// pings the few that have waited longest, and fills the round by PingUrgency. `peers` counts all other members, and
// `candidates` are those with no ping in flight.
std::vector<io::NodeId> choose_pings(std::vector<PingCandidate> candidates, std::size_t peers);

// Returns the most rounds that a member is omitted between two pings, which is 0 in a small cluster.
std::uint64_t max_skipped_rounds(std::size_t peers);

inline constexpr io::Duration heartbeat_interval = std::chrono::milliseconds(300);
// The deadline of one ping, and the time for which a response stays valid. It lets TCP repeat a lost packet several
// times, as a full link requires. A refused connection ends the validity at once.
inline constexpr io::Duration heartbeat_ttl = std::chrono::milliseconds(2500);
// A ping that times out has taken many rounds, so it counts as this many failed pings.
inline constexpr std::uint64_t failed_pings_per_timeout = 3;
// A member that is not fresh() is late, and after this many rounds it is down. Counting rounds instead of time keeps a
// node that was suspended itself from blaming the others.
inline constexpr int rounds_until_down = 12;
// A member that has failed at most this many pings may be in the middle of a clean stop or a restart.
inline constexpr std::uint64_t max_pings_while_stopping = 15;
inline constexpr io::Duration follow_duration = std::chrono::seconds(3);  // See HeartbeatMonitor::follow().

class ClusterClock;  // See cluster/membership/cluster_clock.h.
struct SpeedReport;  // See cluster/speed/speed_rule.h.
struct Condition;    // See cluster/status/condition.h.

class HeartbeatMonitor {
 public:
  // Returns the load figures of this node. Called once per interval.
  using SampleLoad = std::function<MemberLoad()>;
  // With `sample_load`, responses carry the figures that a stateless node does not publish in the metadata. With
  // `cluster_clock`, the pings also measure the clocks of the peers for it. `traffic` has the backlog of this node.
  HeartbeatMonitor(io::PeerNetwork& peers, const Membership& members, io::PeerRecords& records, io::Clock& clock,
                   Logger& log, SampleLoad sample_load = nullptr, ClusterClock* cluster_clock = nullptr,
                   const io::Traffic* traffic = nullptr)
      : peers_(peers),
        members_(members),
        records_(records),
        clock_(clock),
        log_(log),
        sample_load_(std::move(sample_load)),
        cluster_clock_(cluster_clock),
        traffic_(traffic) {}

  // Registers the handler of the peer verb "ping". `boot` identifies this run of the process.
  void serve(PeerDispatch& dispatch, std::string boot);
  // If `control` is null, the pings run on the scope's executor. While one of its request loops is stuck, this node
  // neither sends nor answers pings.
  void run(io::TaskScope& scope, const io::ControlLoop* control = nullptr);

  struct Load {
    std::uint64_t bytes = 0;  // See io::Backlog::load.
    io::MonotonicTime at;     // When the report arrived.
  };
  // Returns the load that the member last reported, or nullopt if it has not responded within heartbeat_ttl. The value
  // for this node is also sampled once per interval, so that all values have a similar age. In a large cluster, an
  // older response counts too, as long as the member has failed no ping since.
  std::optional<Load> fresh(const io::NodeId& id) const;
  // Returns true for this node, and for a member that is up or late. Unlike a liveness lease, this works without an
  // etcd quorum and is not inherited from a restored backup.
  bool responds(const io::NodeId& id) const;
  // Returns true if the member is fresh(), has not announced its shutdown, and is still the process `boot`.
  bool is_running(const io::NodeId& id, const std::string& boot) const;
  // Returns true if the link of this node is full, or if that of the member was full at its last response. Use it, and
  // the next method, only to decide where load goes. No deadline depends on them (docs/design/rollouts.md).
  bool is_link_full(const io::NodeId& id) const;
  // Returns true if the link of this node or of a fresh() member is full, as during a rollout. The last report of a
  // member that has stopped does not count.
  bool is_any_link_full() const;
  // States that a request depends on the member. A large cluster then prefers it in every round for follow_duration.
  void follow(const io::NodeId& id) const;

  // Announces that this node will stop soon, so that the other members stop redirecting clients to it.
  void begin_shutdown() { leaving_ = true; }
  // Returns true if the member announced its shutdown. It stays true until the member responds again after a restart.
  bool leaving(const io::NodeId& id) const;

  // What the pings of one member have shown.
  struct Report {
    MemberLoad load;                 // As of its last response, if it samples its load.
    std::uint64_t failed_pings = 0;  // Since its last response.
    std::string error;               // Why the last of those failed.
    std::string reverse_error;       // Why the member's own pings of this node keep failing, or empty.
    // The remaining fields are as of its last response, which arrived at `received`.
    io::MonotonicTime received = {};
    std::shared_ptr<const Condition> condition = nullptr;  // Null if it sends none.
    std::shared_ptr<const SpeedReport> speed = nullptr;    // Likewise.
    bool reaches_this_node = false;                        // Its pings reach this process.
    bool reaches_others = false;                           // Its pings reach a member other than this node.
    io::Backlog backlog = {};
    std::uint64_t cut_downloads = 0;  // Since its process started.
    io::Avoidances avoided = {};
  };
  Report report(const io::NodeId& id) const;
  // Sets the condition that this node's responses carry.
  void set_condition(std::shared_ptr<const Condition> condition);
  void set_speed(std::shared_ptr<const SpeedReport> speed);  // Likewise.
  // Returns the condition that the member or this node last reported, or null.
  std::shared_ptr<const Condition> condition_of(const io::NodeId& id) const;
  // Returns the peers that the member or this node avoids. It is empty for a member that is down.
  io::Avoidances avoided_by(const io::NodeId& id) const;
  // Returns true if a member other than this node and `except` is fresh().
  bool reaches_any(const io::NodeId& except = {}) const;
  // Returns true if a node that is not among the members has pinged this one since the previous call. Always returns
  // false without `sample_load`.
  bool take_unknown_caller() { return unknown_caller_.exchange(false); }

  // Returns a sentence for each member whose clock is wrong.
  std::vector<std::string> wrong_clocks() const;

 private:
  struct Heartbeat {
    io::MonotonicTime at;
    io::Duration validity = heartbeat_ttl;  // How long it stays valid if no ping fails.
    bool leaving = false;
    std::string boot = {};
    bool unreachable = false;  // The last ping was refused or disconnected.
  };
  // The numbers are part of the peer protocol.
  enum class State : std::uint8_t { responding = 0, leaving = 1, silent = 2 };
  struct Peer {
    std::optional<Heartbeat> heartbeat;  // The last response.
    Report report;
    State state = State::responding;
    std::string boot;  // `boot` and `alive` are those of the member's records at the last ping.
    bool alive = false;
    bool in_flight = false;
    bool in_doubt = false;
    int late_rounds = 0;           // In a row. At most rounds_until_down.
    std::uint64_t last_round = 0;  // 0 until the first ping.
    std::uint64_t order = 0;       // See PingCandidate::order.
    io::MonotonicTime followed_until;
    io::MonotonicTime pinged_this_node;

    bool is_fresh(io::MonotonicTime now) const;
    PingUrgency urgency(const MemberState& member, io::MonotonicTime now) const;
  };
  struct StateChange {
    io::NodeId id;
    State state = State::responding;
    io::MonotonicTime at;
  };
  io::Task<void> loop();
  bool is_stuck() const;
  void count_late_rounds(const MemberList& members);
  void write_state(const io::NodeId& id, const Peer& peer) HANSA_REQUIRES(mutex_);
  std::vector<io::NodeId> begin_round(const MemberList& members);
  io::Backlog own_backlog() const { return traffic_ != nullptr ? traffic_->backlog() : io::Backlog(); }
  io::Task<void> ping(io::NodeId id);
  std::string encode_pong(const io::NodeId& from);
  void receive_pong(const io::NodeId& id, const std::string& text, io::BootTime sent);
  void record(const io::NodeId& id, Heartbeat heartbeat, Report report);
  void record_failure(const io::NodeId& id, const Error& error);
  void set_state(const io::NodeId& id, Peer& peer, State state) HANSA_REQUIRES(mutex_);
  // Has the member pinged soon if this node has not seen it in `state`.
  void compare_state(const io::NodeId& id, State state);
  std::vector<StateChange> recent_changes() const;
  const Heartbeat* last_heartbeat(const io::NodeId& id) const HANSA_REQUIRES(mutex_);

  io::PeerNetwork& peers_;
  const Membership& members_;
  io::PeerRecords& records_;
  io::Clock& clock_;
  Logger& log_;
  const SampleLoad sample_load_;
  ClusterClock* const cluster_clock_;
  const io::Traffic* const traffic_;
  std::string boot_;  // Set by serve(), before any ping is sent or received.
  std::atomic<const io::ControlLoop*> control_ = nullptr;
  std::atomic<bool> unknown_caller_ = false;
  std::atomic<bool> leaving_ = false;
  mutable Mutex mutex_;
  mutable std::map<io::NodeId, Peer> known_ HANSA_GUARDED_BY(mutex_);  // The members, including this node.
  std::deque<StateChange> changes_ HANSA_GUARDED_BY(mutex_);           // The latest last.
  std::uint64_t round_ HANSA_GUARDED_BY(mutex_) = 0;
  std::shared_ptr<const Condition> condition_ HANSA_GUARDED_BY(mutex_);
  std::shared_ptr<const SpeedReport> speed_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cluster
