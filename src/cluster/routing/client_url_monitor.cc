#include "cluster/routing/client_url_monitor.h"

#include <fmt/core.h>

#include <functional>
#include <utility>

#include "cluster/membership/scaling.h"

namespace hansa::cluster {
namespace {

constexpr int probe_status_ready = 200;
constexpr std::size_t max_shown_node_id = 64;   // Any server may answer at a wrong URL, so its text is cut.
constexpr std::int64_t probe_pause_steps = 64;  // The number of different pauses in a large cluster.

Error probe_not_confirmed() {
  return make_error(ErrorCode::unavailable, "the member did not answer the probe as ready");
}

}  // namespace

ProbeVerdict judge_probe(const Result<ProbeAnswer>& answer, const io::NodeId& id) {
  if (!answer) return {.ready = false, .failure = answer.error().message};
  if (answer->node == id.value()) return {.ready = answer->status == probe_status_ready, .failure = {}};
  if (answer->node.empty()) {
    return {.ready = false, .failure = fmt::format("/readyz returned status {} without a member id", answer->status)};
  }
  return {.ready = false, .failure = "member " + answer->node.substr(0, max_shown_node_id) + " answers there instead"};
}

void ClientUrlMonitor::run(io::TaskScope& scope, UrlProber& prober) {
  scope.spawn("find client URLs", discover(scope, prober));
}

io::Task<void> ClientUrlMonitor::discover(io::TaskScope& scope, UrlProber& prober) {
  do {
    for (const auto& member : ports_.members.members()) {
      const std::string& url = member.record.addresses.client;
      if (!is_current(member.id, url)) continue;
      {
        const MutexLock guard(mutex_);
        const auto [entry, inserted] = targets_.try_emplace(member.id, mutex_);
        if (!inserted) continue;
        entry->second.url = url;
      }
      scope.spawn("probe a client URL", watch(member.id, url, prober));
    }
  } while (co_await io::sleep_for(heartbeat_interval));
}

// The only member of a cluster is not probed, because no client is redirected to it.
bool ClientUrlMonitor::is_current(const io::NodeId& id, const std::string& url) const {
  const auto members = ports_.members.members();
  const MemberState* member = members.find(id);
  return members.size() > 1 && member != nullptr && member->record.addresses.client == url;
}

bool ClientUrlMonitor::responds(const io::NodeId& id) const {
  return ports_.heartbeats.fresh(id).has_value() && !ports_.heartbeats.leaving(id);
}

io::Task<void> ClientUrlMonitor::watch(io::NodeId id, std::string url, UrlProber& prober) {
  const io::TaskContext& context = co_await io::current_context();
  while (!context.cancelled() && is_current(id, url)) {
    co_await probe_once(id, url, prober);
    // Both a request and the deadline start the next probe.
    [[maybe_unused]] const auto woken = co_await wait_for_request(id, pause_after_probe(id));
  }
  const MutexLock guard(mutex_);
  for (const Waiter& waiter : targets_.at(id).waiters) waiter.complete(probe_not_confirmed());
  targets_.erase(id);
}

io::Task<void> ClientUrlMonitor::probe_once(io::NodeId id, std::string url, UrlProber& prober) {
  std::vector<Waiter> waiters;
  ProbeConnection connection = ProbeConnection::pooled;
  const std::size_t members = ports_.members.members().size();
  const io::MonotonicTime now = ports_.clock.monotonic();
  {
    const MutexLock guard(mutex_);
    ProbedMember& target = targets_.at(id);
    waiters.swap(target.waiters);
    if (!target.probing_since) target.probing_since = now;
    const io::Duration max_age = scaled_interval(waiters.empty() ? fresh_probe_interval : max_fresh_probe_age, members);
    if (!target.last_fresh_probe || !target.failure.empty() || now - *target.last_fresh_probe >= max_age) {
      connection = ProbeConnection::fresh;
      target.last_fresh_probe = now;
    }
  }
  const bool responded_before = responds(id);
  const auto answer = co_await prober.probe(std::move(url), connection);
  const ProbeVerdict verdict = judge_probe(answer, id);
  const bool cancelled = !answer && answer.error().code == ErrorCode::cancelled;
  const bool lost = !answer && may_be_lost(id, now);
  if (!cancelled && !lost) record(id, verdict, responded_before && responds(id));
  for (const Waiter& waiter : waiters) {
    waiter.complete(verdict.ready ? Result<void>() : Result<void>(probe_not_confirmed()));
  }
}

bool ClientUrlMonitor::may_be_lost(const io::NodeId& id, io::MonotonicTime began) const {
  const io::MonotonicTime now = ports_.clock.monotonic();
  if (now - began < min_lost_probe_time) return false;
  const MutexLock guard(mutex_);
  const ProbedMember& target = targets_.at(id);
  return target.ready && now - *target.probing_since < max_unconfirmed_url_time;
}

// A failure says nothing about the URL if the member does not respond to heartbeats either.
void ClientUrlMonitor::record(const io::NodeId& id, const ProbeVerdict& verdict, bool member_responds) {
  bool was_reported = false;
  bool is_reported = false;
  std::string url;
  {
    const MutexLock guard(mutex_);
    ProbedMember& target = targets_.at(id);
    was_reported = target.reported();
    target.probing_since.reset();
    target.ready = verdict.ready;
    target.failure = verdict.failure;
    if (verdict.failure.empty()) {
      target.failures = 0;
    } else if (member_responds) {
      ++target.failures;
    } else if (!was_reported) {
      target.failures = 0;
    }
    is_reported = target.reported();
    url = target.url;
  }
  if (is_reported && !was_reported) {
    ports_.log.warn("failed to reach a member at its client URL; no clients are redirected to it",
                    {{"node", id.value()}, {"url", url}, {"error", verdict.failure}});
  } else if (was_reported && !is_reported) {
    ports_.log.info("reached a member at its client URL again", {{"node", id.value()}, {"url", url}});
  }
}

// A member that responds but is not usable gets no redirect that would probe it, so its pause is not scaled.
io::Duration ClientUrlMonitor::pause_after_probe(const io::NodeId& id) const {
  const std::size_t members = ports_.members.members().size();
  const bool member_responds = ports_.heartbeats.fresh(id).has_value();
  const MutexLock guard(mutex_);
  const ProbedMember& target = targets_.at(id);
  if (target.reported()) return scaled_interval(reported_probe_interval, members);
  if ((!target.ready || target.probing_since) && member_responds) return probe_interval;
  // All targets begin together. Pauses of different lengths keep their probes from staying together.
  const io::Duration added = scaled_interval(probe_interval, members) - probe_interval;
  const auto part = static_cast<std::int64_t>(std::hash<std::string>{}(id.value()) % probe_pause_steps);
  return probe_interval + added + added * part / (4 * probe_pause_steps);
}

io::Task<Result<bool>> ClientUrlMonitor::wait_for_request(const io::NodeId& id, io::Duration limit) {
  const MutexLock guard(mutex_);  // The wait begins only when the task is awaited.
  ProbedMember& target = targets_.at(id);
  return target.requested.wait([&target] { return !target.waiters.empty(); }, limit);
}

io::Task<Result<void>> ClientUrlMonitor::wait_for_probe(io::NodeId id, std::string url) {
  auto wait = io::wait_for<Result<void>>([this, &id, &url](Waiter waiter) -> io::Work {
    const MutexLock guard(mutex_);
    const auto target = targets_.find(id);
    if (target == targets_.end() || target->second.url != url || !target->second.ready) {
      waiter.complete(probe_not_confirmed());
      return nullptr;
    }
    target->second.waiters.push_back(waiter);
    target->second.requested.notify();
    return [waiter] { waiter.complete(make_error(ErrorCode::cancelled, "cancelled while waiting for a probe")); };
  });
  co_return co_await wait;
}

UrlState ClientUrlMonitor::late_state(const io::NodeId& id, io::MonotonicTime probe_began) const {
  const auto heartbeat = ports_.heartbeats.fresh(id);
  if (!heartbeat || !responds(id)) return UrlState::unusable;
  // A heartbeat that arrived right after the probe began may be from before the member froze.
  const io::MonotonicTime recent =
      std::max(probe_began + max_probe_wait / 4, ports_.clock.monotonic() + -probe_interval);
  return heartbeat->at >= recent ? UrlState::late : UrlState::silent;
}

io::Task<UrlState> ClientUrlMonitor::confirm(io::NodeId id, std::string url) {
  ports_.heartbeats.follow(id);  // The redirect changes the member's load.
  const io::MonotonicTime began = ports_.clock.monotonic();
  auto wait = wait_for_probe(id, std::move(url));
  const auto answered = co_await io::with_deadline(max_probe_wait, std::move(wait));
  if (answered) co_return UrlState::answering;
  co_return answered.error().code == ErrorCode::timeout ? late_state(id, began) : UrlState::unusable;
}

UrlState ClientUrlMonitor::state_of(const io::NodeId& id, const std::string& url) const {
  if (!responds(id)) return UrlState::unusable;
  std::optional<io::MonotonicTime> since;
  {
    const MutexLock guard(mutex_);
    const auto target = targets_.find(id);
    if (target == targets_.end() || target->second.url != url || !target->second.ready) return UrlState::unusable;
    since = target->second.probing_since;
    if (!since || ports_.clock.monotonic() - *since < max_probe_wait) return UrlState::answering;
  }
  return late_state(id, *since);
}

std::vector<ClientUrlMonitor::Problem> ClientUrlMonitor::problems() const {
  std::vector<Problem> out;
  const MutexLock guard(mutex_);
  for (const auto& [id, target] : targets_) {
    if (!target.reported()) continue;
    out.push_back({.id = id,
                   .description = "does not answer at its client URL " + target.url + " (" + target.failure +
                                  "), so it gets no redirects. Correct its cluster.node.url or its certificate. If "
                                  "only clients can use that URL, let the members reach /readyz there without "
                                  "credentials, or set cluster.route to proxy on every member"});
  }
  return out;
}

}  // namespace hansa::cluster
