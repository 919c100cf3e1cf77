// ClientUrlMonitor probes the client URL of every member, including this one (ADR 18). It confirms the target of each
// redirect, and it reports members that respond to heartbeats but not at their client URL.
//
// One task per member sends one probe at a time: at once if requests are waiting for one, and otherwise periodically.
// Requests that arrive during a probe share the next one.
//
// Thread safety: call run() on the scope's executor. The other methods are thread-safe. The ports must outlive this
// object, and the scope must be closed before it is destroyed.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/io/task.h"
#include "base/io/wakeup.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/result.h"
#include "cluster/membership/heartbeat_monitor.h"

namespace hansa::cluster {

struct ProbeAnswer {
  int status = 0;    // The HTTP status of /readyz.
  std::string node;  // The id of the member that answered. Empty if the response names none.
};

enum class ProbeConnection : std::uint8_t {
  pooled,  // An existing connection may be used, so that the probe takes one round trip.
  fresh,   // The name is resolved and a connection is opened, as a redirected client would do.
};

// Asks a member's client URL which member answers there, and whether that member is ready.
//
// Thread safety: call probe() from an executor's thread.
class UrlProber {
 public:
  virtual ~UrlProber() = default;
  // Returns the response, whatever its status. Fails with the reason if there is none within a bounded time.
  virtual io::Task<Result<ProbeAnswer>> probe(std::string url, ProbeConnection connection) = 0;
};

// The longest time that a request waits for the target of its redirect to answer.
inline constexpr io::Duration max_probe_wait = std::chrono::milliseconds(250);
// The time between periodic probes of one member. This and the next three are scaled in a large cluster
// (scaling.h).
inline constexpr io::Duration probe_interval = std::chrono::seconds(1);
// The same for a URL that has been reported. It is longer because a failing name lookup can occupy a thread.
inline constexpr io::Duration reported_probe_interval = std::chrono::seconds(5);
// Probes reuse a connection, because a TLS handshake costs more than all other work of an idle member. The connection
// hides a changed name or certificate: from a redirect for at most the first time, and from the status for the second.
inline constexpr io::Duration max_fresh_probe_age = std::chrono::seconds(5);
inline constexpr io::Duration fresh_probe_interval = std::chrono::seconds(50);
// A URL is reported after this many consecutive failures. A starting member answers heartbeats before it listens.
inline constexpr std::size_t probe_failures_to_report = 4;

// A probe that fails only after min_lost_probe_time may just have lost its packets on a full link. It is ignored,
// unless the URL has not answered for max_unconfirmed_url_time. A refused connection fails sooner.
inline constexpr io::Duration min_lost_probe_time = std::chrono::milliseconds(800);
inline constexpr io::Duration max_unconfirmed_url_time = std::chrono::seconds(15);

enum class UrlState : std::uint8_t {
  answering,  // The member is ready at its URL.
  late,       // A probe has had no answer within max_probe_wait, but the member has just answered a heartbeat.
  silent,     // The same without such a heartbeat. An earlier one is still valid.
  unusable,   // It is not ready, or its URL fails.
};

struct ProbeVerdict {
  bool ready = false;   // Clients may be redirected to the member.
  std::string failure;  // Why the URL did not answer as the member. Empty if it did, even if the member is not ready.
};
// Judges a probe of member `id`.
ProbeVerdict judge_probe(const Result<ProbeAnswer>& answer, const io::NodeId& id);

class ClientUrlMonitor {
 public:
  struct Ports {
    const Membership& members;
    const HeartbeatMonitor& heartbeats;
    io::Clock& clock;
    Logger& log;
  };
  explicit ClientUrlMonitor(Ports ports) : ports_(ports) {}

  // Starts probing. Until then no member is usable. `prober` must outlive the scope's tasks.
  void run(io::TaskScope& scope, UrlProber& prober);

  // Returns what the probes so far say about the member at `url`.
  UrlState state_of(const io::NodeId& id, const std::string& url) const;
  // Returns the outcome of a probe of `url` that begins after this call. Takes at most max_probe_wait.
  io::Task<UrlState> confirm(io::NodeId id, std::string url);

  struct Problem {
    io::NodeId id;
    std::string description;  // The URL, the reason and the remedy. It continues a sentence that names the member.
  };
  std::vector<Problem> problems() const;

 private:
  using Waiter = io::Completion<Result<void>>;
  struct ProbedMember {
    explicit ProbedMember(Mutex& mutex) : requested(mutex, "the next probe") {}
    std::string url;
    bool ready = false;
    std::optional<io::MonotonicTime> probing_since;  // When the oldest probe without an outcome began.
    std::optional<io::MonotonicTime> last_fresh_probe;
    std::size_t failures = 0;     // Consecutive failed probes while the member responded to heartbeats.
    std::string failure;          // The reason for the last of them.
    std::vector<Waiter> waiters;  // Requests that wait for the next probe.
    io::Condition requested;      // Ends the pause between two probes.
    bool reported() const { return failures >= probe_failures_to_report; }
  };
  io::Task<void> discover(io::TaskScope& scope, UrlProber& prober);
  io::Task<void> watch(io::NodeId id, std::string url, UrlProber& prober);
  io::Task<void> probe_once(io::NodeId id, std::string url, UrlProber& prober);
  io::Task<Result<bool>> wait_for_request(const io::NodeId& id, io::Duration limit);
  io::Task<Result<void>> wait_for_probe(io::NodeId id, std::string url);
  void record(const io::NodeId& id, const ProbeVerdict& verdict, bool member_responds);
  bool may_be_lost(const io::NodeId& id, io::MonotonicTime began) const;
  UrlState late_state(const io::NodeId& id, io::MonotonicTime probe_began) const;
  io::Duration pause_after_probe(const io::NodeId& id) const;
  bool is_current(const io::NodeId& id, const std::string& url) const;
  bool responds(const io::NodeId& id) const;

  const Ports ports_;
  mutable Mutex mutex_;
  std::map<io::NodeId, ProbedMember> targets_ HANSA_GUARDED_BY(mutex_);  // An entry exists while its watch() runs.
};

}  // namespace hansa::cluster
