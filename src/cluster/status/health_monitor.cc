#include "cluster/status/health_monitor.h"

#include <fmt/core.h>
#include <algorithm>
#include <utility>

#include "base/error.h"
#include "base/io/wait.h"
#include "cluster/status/heartbeat_problems.h"

namespace hansa::cluster {
namespace {

// Rounds are shorter while a young process waits for its first readiness.
constexpr io::Duration early_health_round = std::chrono::milliseconds(100);
constexpr io::Duration early_health_time = std::chrono::seconds(20);
constexpr io::Duration health_probe_limit = std::chrono::seconds(15);  // Lets a new probe notice the end of a hang.
constexpr std::size_t max_fault_error_bytes = 400;

PeerEvidence evidence_of(const HeartbeatMonitor::Report& report, io::MonotonicTime now) {
  PeerEvidence evidence{.condition = *report.condition, .reaches_others = report.reaches_others};
  for (auto& [ability, state] : evidence.condition.abilities) state.age += now - report.received;
  if (report.reaches_this_node) {
    evidence.callback = PeerEvidence::Callback::succeeded;
  } else {
    evidence.callback = report.reverse_error.empty() ? PeerEvidence::Callback::pending : PeerEvidence::Callback::failed;
  }
  return evidence;
}

}  // namespace

HealthMonitor::HealthMonitor(io::Clock& clock, Logger& log, Peers peers, std::vector<HealthCheck> checks)
    : clock_(clock), log_(log), peers_(std::move(peers)) {
  if (speed_) checks.push_back({.resource = io::Resource::link, .probe = [this] { return speed_->probe_link(); }});
  if (peers_.wants_clients) {
    checks.push_back({.ability = Ability::be_called, .inspect = [this] { return callback_error(evidence_); }});
  }
  for (HealthCheck& check : checks) {
    const AbilityTracker tracker(check.schedule, clock_.monotonic());
    tracked_.push_back({.check = std::move(check), .tracker = tracker});
  }
}

void HealthMonitor::run(io::TaskScope& scope) {
  round(scope, {}, {});
  scope.spawn("health", loop(scope));
}

std::shared_ptr<const Condition> HealthMonitor::condition() const {
  const MutexLock guard(mutex_);
  return condition_;
}

io::Latencies HealthMonitor::latencies() const {
  io::Latencies own = peers_.speed ? peers_.speed->records.of(peers_.members->self()).latencies : io::Latencies();
  const MutexLock guard(mutex_);
  if (sync_time_) own[io::Resource::disk_sync] = *sync_time_;
  return own;
}

io::Task<void> HealthMonitor::loop(io::TaskScope& scope) {
  while (true) {
    const io::Duration step = was_ready_ || uptime_ >= early_health_time ? speed_round : early_health_round;
    const io::MonotonicTime due = clock_.monotonic() + step;
    if (!co_await io::sleep_for(step)) co_return;
    round(scope, step, clock_.monotonic() - due);
  }
}

void HealthMonitor::round(io::TaskScope& scope, io::Duration step, io::Duration lag) {
  const io::MonotonicTime now = clock_.monotonic();
  const auto before = condition();
  uptime_ += step;
  collect_evidence(*before);
  Condition own;
  io::Latencies unfinished;
  for (Tracked& tracked : tracked_) {
    auto& [check, tracker] = tracked;
    const auto interval = speed_ && check.resource ? speed_->probe_interval(*check.resource) : std::nullopt;
    if (!check.ability && !interval) continue;
    tracker.set_schedule({interval.value_or(check.schedule.interval), check.stretched(check.schedule.timeout)});
    tracker.advance(step, now, check.outcomes ? check.outcomes() : io::Outcomes());
    const bool is_timed = check.resource && !(check.is_untimed && check.is_untimed());
    if (is_timed && tracker.probe_age() >= speed_round) unfinished[*check.resource] = tracker.probe_age();
    if (check.inspect) {
      tracker.end_probe(check.inspect(), now);
    } else if (tracker.is_due((check.suspected && check.suspected()) ||
                              (check.ability && is_proof_wanted(*check.ability, *before, evidence_)))) {
      tracker.begin_probe(now);
      scope.spawn("probe", probe(tracked));
    }
    if (check.ability) own.abilities[*check.ability] = tracker.state(now);
  }
  if (speed_ && uptime_ % speed_round < step) speed_->compare(lag, unfinished);  // Early rounds are shorter.
  if (own.abilities.empty()) return;
  if (peers_.describe) peers_.describe(own);
  judge_syncs(unfinished);
  own.problems = fair_share_of(problems::current(log_, problems::Scope::node), max_problems_per_heartbeat);
  own.reason = decide(own);
  own.ready = own.reason.empty();
  publish(std::move(own));
}

io::Task<void> HealthMonitor::probe(Tracked& tracked) {
  const auto done = co_await io::with_deadline(tracked.check.stretched(health_probe_limit), tracked.check.probe());
  if (!done && done.error().code == ErrorCode::cancelled) co_return;
  if (speed_ && tracked.check.resource) speed_->add(*tracked.check.resource, done);
  if (tracked.check.resource == io::Resource::disk_sync) done ? syncs_.add(*done) : syncs_.forget_samples();
  // Everyone who may read the status sees the error.
  std::string error = done ? "" : without_paths(done.error().message).substr(0, max_fault_error_bytes);
  if (!done && error.empty()) error = to_string(done.error().code);
  tracked.tracker.end_probe(std::move(error), clock_.monotonic());
}

void HealthMonitor::collect_evidence(const Condition& own) {
  evidence_.clear();
  if (peers_.members == nullptr) return;
  const auto metadata = own.abilities.find(Ability::read_metadata);
  const bool view_is_current =
      metadata != own.abilities.end() && metadata->second.error.empty() && !metadata->second.in_doubt;
  for (const MemberState& member : peers_.members->members()) {
    if (member.id == peers_.members->self()) continue;
    PeerEvidence& evidence = evidence_.emplace_back();
    const HeartbeatMonitor::Report report = peers_.heartbeats->report(member.id);
    if (peers_.heartbeats->responds(member.id)) {
      if (report.condition && !peers_.heartbeats->leaving(member.id))
        evidence = evidence_of(report, clock_.monotonic());
      continue;
    }
    if (report.failed_pings == 0) evidence.callback = PeerEvidence::Callback::pending;
    // A node that reaches no member learns from the metadata whether the others reach each other.
    if (view_is_current && member.alive && peers_.reaches_peers && peers_.reaches_peers(member.id)) {
      evidence.condition = {.ready = true, .abilities = {{Ability::call_peers, {.age = metadata->second.age}}}};
    }
  }
}

std::string HealthMonitor::decide(const Condition& own) {
  if (peers_.wants_clients && !peers_.wants_clients()) return std::string(not_serving);
  if (was_ready_) return unready_reason(own, evidence_);
  std::string reason = first_unready_reason(own, evidence_, uptime_);
  if (reason.empty() && peers_.first_wait) reason = peers_.first_wait(own, uptime_);
  return reason;
}

void HealthMonitor::judge_syncs(const io::Latencies& unfinished) {
  if (unfinished.contains(io::Resource::disk_sync)) syncs_.add_unfinished(unfinished.at(io::Resource::disk_sync));
  const auto latency = syncs_.latency();
  if (latency >= slow_disk_sync) {
    problems::note_failure(log_, {.type = problems::named("slow_disk"),
                                  .text = fmt::format("has a slow disk: a sync takes {} ms, and a push waits for "
                                                      "several; check the volume's limits and its other users",
                                                      io::milliseconds_in(*latency)),
                                  .min_duration = slow_disk_time});
  } else {
    problems::note_success(log_, problems::named("slow_disk"));
  }
  const MutexLock guard(mutex_);
  sync_time_ = latency;
}

// The text of a problem may contain a measurement, so only the first text of each type is logged.
void HealthMonitor::log_problems(const Condition& before, const Condition& now) {
  const auto has = [](const Condition& condition, const problems::Problem& problem) {
    return std::ranges::count(condition.problems, problem.name, &problems::Problem::name) > 0;
  };
  for (const problems::Problem& problem : now.problems) {
    if (has(before, problem)) continue;
    log_.warn("found a problem that needs an operator",
              {{"problem", problem.name}, {"error", "this node " + problem.text}});
  }
  for (const problems::Problem& problem : before.problems) {
    if (!has(now, problem)) log_.info("a problem has ended", {{"problem", problem.name}});
  }
}

void HealthMonitor::publish(Condition now) {
  const auto before = condition();
  log_problems(*before, now);
  for (const auto& [ability, state] : now.abilities) {
    if (now.lacks(ability) && !before->lacks(ability)) {
      log_.warn("a health check is failing", {{"check", to_string(ability)}, {"error", state.error}});
    } else if (!now.lacks(ability) && before->lacks(ability)) {
      log_.info("a health check is passing again", {{"check", to_string(ability)}});
    }
  }
  if (!now.ready && now.reason != before->reason) log_.info("this node is not ready", {{"reason", now.reason}});
  if (now.ready && !before->reason.empty()) log_.info("this node is ready");
  was_ready_ = was_ready_ || now.ready;
  auto shared = std::make_shared<const Condition>(std::move(now));
  if (peers_.heartbeats != nullptr) peers_.heartbeats->set_condition(shared);
  const MutexLock guard(mutex_);
  condition_ = std::move(shared);
}

}  // namespace hansa::cluster
