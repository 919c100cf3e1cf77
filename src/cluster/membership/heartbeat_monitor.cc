#include "cluster/membership/heartbeat_monitor.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "base/io/wait.h"
#include "base/json_fields.h"
#include "cluster/membership/cluster_clock.h"
#include "cluster/membership/member_names.h"
#include "cluster/membership/scaling.h"
#include "cluster/speed/speed_rule.h"
#include "cluster/status/condition.h"

namespace hansa::io {

void for_fields(Is<Backlog> auto& backlog, auto field) {
  field("running", backlog.running);
  field("waiting", backlog.waiting);
  field("bytes_to_go", backlog.bytes_to_go);
  field("load", backlog.load);
  field("held_by_network", backlog.held_by_network);
  field("held_by_pacing", backlog.held_by_pacing);
  field("short_of_cpu", backlog.short_of_cpu);
}

}  // namespace hansa::io

namespace hansa::cluster {

std::vector<io::NodeId> choose_pings(std::vector<PingCandidate> candidates, std::size_t peers) {
  std::vector<io::NodeId> chosen;
  if (peers <= max_fan_out) {
    for (PingCandidate& candidate : candidates) chosen.push_back(std::move(candidate.id));
    return chosen;
  }
  const auto by_age = [](const PingCandidate& one) { return std::tuple(one.last_round, one.order); };
  const auto by_urgency = [](const PingCandidate& one) { return std::tuple(one.urgency, one.last_round, one.order); };
  const auto limited = std::ranges::partition(
      candidates, [](const PingCandidate& one) { return one.urgency == PingUrgency::record_changed; });
  const auto end = candidates.end();
  auto next = limited.begin();
  const auto after = [&](std::size_t count) { return next + std::min(static_cast<std::ptrdiff_t>(count), end - next); };
  std::ranges::partial_sort(next, after(rotating_pings), end, {}, by_age);
  next = after(rotating_pings);
  const auto last = after(max_fan_out - rotating_pings);
  std::ranges::partial_sort(next, last, end, {}, by_urgency);
  while (next != last && next->urgency != PingUrgency::routine) ++next;
  for (auto one = candidates.begin(); one != next; ++one) chosen.push_back(std::move(one->id));
  return chosen;
}

std::uint64_t max_skipped_rounds(std::size_t peers) {
  return peers <= max_fan_out ? 0 : (peers - 1) / rotating_pings;
}

void for_fields(Is<MemberLoad> auto& load, auto field) {
  field("uploads", load.uploads);
  field("disk_total", load.disk_total);
  field("disk_available", load.disk_available);
  field("applied", load.applied);
  field("sent", load.sent);
  field("received", load.received);
}

namespace {

constexpr std::size_t max_ping_error_bytes = 512;
// A response names at most this many members whose state has changed, each for this long.
constexpr std::size_t max_state_changes = 16;
constexpr io::Duration state_change_ttl = std::chrono::seconds(3);

// Allows twice the time of a rotation, because the rounds of a busy node take longer than heartbeat_interval.
io::Duration heartbeat_validity(std::size_t peers) {
  return heartbeat_ttl + heartbeat_interval * static_cast<std::int64_t>(2 * max_skipped_rounds(peers));
}

}  // namespace

void HeartbeatMonitor::serve(PeerDispatch& dispatch, std::string boot) {
  boot_ = std::move(boot);
  dispatch.on("ping", [this](io::NodeId from, io::PeerRequest) -> io::Task<Result<io::PeerResponse>> {
    if (is_stuck()) co_return make_error(ErrorCode::unavailable, "an event loop of the member is stuck");
    co_return io::PeerResponse{.result = encode_pong(from), .body = nullptr};
  });
}

std::string HeartbeatMonitor::encode_pong(const io::NodeId& from) {
  Json out = {
      {"node", members_.self().value()}, {"boot", boot_}, {"leaving", leaving_.load(std::memory_order_relaxed)}};
  if (const io::Backlog backlog = own_backlog(); backlog != io::Backlog()) out["backlog"] = json_of(backlog);
  if (traffic_ != nullptr && traffic_->cuts() > 0) out["cut"] = traffic_->cuts();
  const MemberList members = members_.members();
  if (members.size() > small_cluster_members) {
    if (report(from).failed_pings > 0) compare_state(from, State::responding);
    for (const StateChange& change : recent_changes()) {
      out["changes"][change.id.value()] = std::to_underlying(change.state);
    }
  }
  if (sample_load_) {
    out["load"] = json_of(report(members_.self()).load);
    if (members.find(from) == nullptr) unknown_caller_ = true;
  }
  if (const auto avoided = records_.avoidances(clock_.monotonic(), io::max_reported_avoidances); !avoided.empty()) {
    out["avoided"] = json_of(avoided);
  }
  if (reaches_any(from)) out["reaches_others"] = true;
  const bool reaches_caller = fresh(from).has_value();
  std::shared_ptr<const Condition> condition;
  std::shared_ptr<const SpeedReport> speed;
  {
    const MutexLock guard(mutex_);
    condition = condition_;
    speed = speed_;
    if (const auto caller = known_.find(from); caller != known_.end()) {
      Peer& peer = caller->second;
      peer.pinged_this_node = clock_.monotonic();
      if (peer.late_rounds == rounds_until_down && !peer.report.error.empty()) out["error"] = peer.report.error;
    }
    // The boot keeps a restarted caller from taking a ping of its previous run for one of its own.
    if (const Heartbeat* last = last_heartbeat(from); last != nullptr && reaches_caller) out["reached"] = last->boot;
  }
  if (condition) out["condition"] = encode_condition(*condition);
  if (speed) out["speed"] = encode_speed(*speed);
  if (cluster_clock_ != nullptr) out["time_ms"] = io::unix_ms(cluster_clock_->system_time());
  return format_json(out);
}

std::vector<std::string> HeartbeatMonitor::wrong_clocks() const {
  return cluster_clock_ == nullptr ? std::vector<std::string>() : clock_problems(cluster_clock_->verdict());
}

void HeartbeatMonitor::set_speed(std::shared_ptr<const SpeedReport> speed) {
  const MutexLock guard(mutex_);
  speed_ = std::move(speed);
}

void HeartbeatMonitor::set_condition(std::shared_ptr<const Condition> condition) {
  const MutexLock guard(mutex_);
  condition_ = std::move(condition);
}

std::shared_ptr<const Condition> HeartbeatMonitor::condition_of(const io::NodeId& id) const {
  if (id != members_.self()) return report(id).condition;
  const MutexLock guard(mutex_);
  return condition_;
}

io::Avoidances HeartbeatMonitor::avoided_by(const io::NodeId& id) const {
  if (id == members_.self()) return records_.avoidances(clock_.monotonic());
  return responds(id) ? report(id).avoided : io::Avoidances();
}

bool HeartbeatMonitor::reaches_any(const io::NodeId& except) const {
  return std::ranges::any_of(members_.members(), [&](const MemberState& member) {
    return member.id != members_.self() && member.id != except && fresh(member.id).has_value();
  });
}

void HeartbeatMonitor::run(io::TaskScope& scope, const io::ControlLoop* control) {
  control_ = control;
  scope.spawn("heartbeats", io::run_on(control, loop()));
}

bool HeartbeatMonitor::is_stuck() const {
  const io::ControlLoop* const control = control_;
  return control != nullptr && control->is_request_loop_stuck();
}

// Each ping is a separate task, so an unresponsive member does not delay the others.
io::Task<void> HeartbeatMonitor::loop() {
  io::TaskScope scope((co_await io::current_context()).executor());
  const auto beat = [&] {
    Report own;
    if (sample_load_) own.load = sample_load_();
    own.backlog = own_backlog();
    if (traffic_ != nullptr) own.cut_downloads = traffic_->cuts();
    record(members_.self(), {.at = clock_.monotonic(), .leaving = leaving_}, std::move(own));
    const MemberList members = members_.members();
    if (cluster_clock_ != nullptr) {
      cluster_clock_->update(members_.self(), [&members](const io::NodeId& id) { return members.find(id) != nullptr; });
    }
    for (io::NodeId& id : begin_round(members)) scope.spawn("ping", ping(std::move(id)));
  };
  do {
    if (!is_stuck()) beat();
    count_late_rounds(members_.members());
  } while (co_await io::sleep_for(heartbeat_interval));
  co_await scope.close();
}

void HeartbeatMonitor::count_late_rounds(const MemberList& members) {
  std::vector<std::pair<const MemberState*, bool>> changes;  // True if the member is now down.
  {
    const MutexLock guard(mutex_);
    for (auto& [id, peer] : known_) {
      const MemberState* member = members.find(id);
      if (member == nullptr || id == members_.self()) continue;
      const bool was_down = peer.late_rounds == rounds_until_down;
      peer.late_rounds = peer.is_fresh(clock_.monotonic()) ? 0 : std::min(peer.late_rounds + 1, rounds_until_down);
      if (was_down != (peer.late_rounds == rounds_until_down)) changes.emplace_back(member, !was_down);
      write_state(id, peer);
    }
  }
  if (changes.empty()) return;
  MemberNames names;
  for (const MemberState& member : members) names.add(member.id.value(), member.record);
  for (const auto& [member, is_down] : changes) {
    const std::string& id = member->id.value();
    if (is_down) {
      log_.warn("a member is not responding", {{"member", names.of(id)},
                                               {"node", id},
                                               {"address", member->record.addresses.peer},
                                               {"error", report(member->id).error}});
    } else {
      log_.info("a member is responding again", {{"member", names.of(id)}, {"node", id}});
    }
  }
}

void HeartbeatMonitor::write_state(const io::NodeId& id, const Peer& peer) {
  if (peer.is_fresh(clock_.monotonic())) return records_.set_state(id, io::PeerState::up);
  if (peer.late_rounds == rounds_until_down) return records_.set_state(id, io::PeerState::down);
  if (peer.heartbeat) return records_.set_state(id, io::PeerState::late);
  if (peer.report.failed_pings > 0) records_.set_state(id, io::PeerState::down);  // It has never responded.
}

PingUrgency HeartbeatMonitor::Peer::urgency(const MemberState& member, io::MonotonicTime now) const {
  if (last_round == 0 || boot != member.record.boot || alive != member.alive) {
    return PingUrgency::record_changed;
  }
  // A single failure is often transient, and it makes the member unusable until the next ping.
  const bool has_just_failed = report.failed_pings > 0 && report.failed_pings <= failed_pings_per_timeout;
  if (in_doubt || has_just_failed) return PingUrgency::in_doubt;
  if (now < followed_until) return PingUrgency::followed;
  const bool failing = report.failed_pings > 0 && report.failed_pings <= max_pings_while_stopping;
  return failing ? PingUrgency::failing : PingUrgency::routine;
}

// Returns the members to ping, and counts their pings as in flight.
std::vector<io::NodeId> HeartbeatMonitor::begin_round(const MemberList& members) {
  const io::NodeId& self = members_.self();
  const std::size_t peers = members.size() - (members.find(self) != nullptr ? 1 : 0);
  const io::MonotonicTime now = clock_.monotonic();
  const MutexLock guard(mutex_);
  ++round_;
  // Stateless nodes have a new id at each start, so the map would otherwise grow forever.
  std::erase_if(known_, [&](const auto& one) {
    const bool has_left = one.first != self && !one.second.in_flight && members.find(one.first) == nullptr;
    if (has_left) records_.forget(one.first);
    return has_left;
  });
  std::vector<PingCandidate> candidates;
  for (const MemberState& member : members) {
    if (member.id == self) continue;
    const auto [entry, is_new] = known_.try_emplace(member.id);
    Peer& peer = entry->second;
    if (is_new) peer.order = std::hash<std::string>{}(self.value() + member.id.value());
    // The cluster may have grown since the response.
    if (peer.heartbeat) peer.heartbeat->validity = std::max(peer.heartbeat->validity, heartbeat_validity(peers));
    if (peer.in_flight) {
      set_state(member.id, peer, State::silent);  // The others hear of it without waiting for the timeout.
      continue;
    }
    candidates.push_back(
        {.id = member.id, .urgency = peer.urgency(member, now), .last_round = peer.last_round, .order = peer.order});
  }
  std::vector<io::NodeId> chosen = choose_pings(std::move(candidates), peers);
  for (const io::NodeId& id : chosen) {
    const MemberState& member = *members.find(id);
    Peer& peer = known_.at(id);
    peer.boot = member.record.boot;
    peer.alive = member.alive;
    peer.in_flight = true;
    peer.in_doubt = false;
    peer.last_round = round_;
  }
  return chosen;
}

io::Task<void> HeartbeatMonitor::ping(io::NodeId id) {
  const io::BootTime sent = clock_.boot();
  auto call = peers_.call(id, {.verb = "ping", .arguments = "{}", .body = nullptr});
  const auto response = co_await io::with_deadline(heartbeat_ttl, std::move(call));
  if (response) {
    receive_pong(id, response->result, sent);
  } else {
    record_failure(id, response.error());
  }
  const MutexLock guard(mutex_);
  known_.at(id).in_flight = false;
}

void HeartbeatMonitor::receive_pong(const io::NodeId& id, const std::string& text, io::BootTime sent) {
  const auto pong = parse_json(text);
  if (find_json_string(pong, "node") != id.value()) return;
  if (cluster_clock_ != nullptr && pong.contains("time_ms")) {
    cluster_clock_->record(id, io::WallTime(std::chrono::milliseconds(json_number(pong, "time_ms"))), sent);
  }
  Report report{.load = {},
                .failed_pings = 0,
                .error = {},
                .reverse_error = json_string(pong, "error"),
                .received = clock_.monotonic(),
                .reaches_this_node = find_json_string(pong, "reached") == boot_,
                .reaches_others = json_flag(pong, "reaches_others"),
                .cut_downloads = json_number(pong, "cut")};
  read_json(json_member(pong, "backlog"), report.backlog, Strictness::lenient);
  read_json(json_member(pong, "load"), report.load, Strictness::lenient);
  read_json(json_member(pong, "avoided"), report.avoided, Strictness::lenient);
  if (const auto condition = pong.find("condition"); condition != pong.end() && condition->is_object()) {
    report.condition = std::make_shared<const Condition>(decode_condition(*condition));
  }
  if (pong.contains("speed"))
    report.speed = std::make_shared<const SpeedReport>(decode_speed(json_member(pong, "speed")));
  record(id,
         {.at = clock_.monotonic(),
          .validity = heartbeat_validity(std::max<std::size_t>(members_.members().size(), 1) - 1),
          .leaving = json_flag(pong, "leaving"),
          .boot = json_string(pong, "boot")},
         std::move(report));
  const auto changes = pong.find("changes");
  if (changes == pong.end() || !changes->is_object()) return;
  for (const auto& [member, state] : changes->items()) {
    if (state.is_number_unsigned()) compare_state(io::NodeId(member), static_cast<State>(state.get<std::uint8_t>()));
  }
}

void HeartbeatMonitor::record(const io::NodeId& id, Heartbeat heartbeat, Report report) {
  const MutexLock guard(mutex_);
  Peer& peer = known_[id];
  peer.heartbeat = heartbeat;
  peer.report = std::move(report);
  set_state(id, peer, heartbeat.leaving ? State::leaving : State::responding);
  write_state(id, peer);
}

void HeartbeatMonitor::record_failure(const io::NodeId& id, const Error& error) {
  if (error.code == ErrorCode::cancelled) return;
  const bool slow = error.code == ErrorCode::timeout;
  const MutexLock guard(mutex_);
  Peer& peer = known_.at(id);
  peer.report.failed_pings += slow ? failed_pings_per_timeout : 1;
  peer.report.error = slow ? "no response in time" : error.message.substr(0, max_ping_error_bytes);
  peer.report.reverse_error.clear();
  if (peer.late_rounds == rounds_until_down) peer.report.backlog = {};
  // A refused or broken connection invalidates the last response at once, so that a client that retries immediately is
  // not redirected to the same member. A single timeout does not, because the member may only be slow.
  if (!slow && peer.heartbeat) peer.heartbeat->unreachable = true;
  set_state(id, peer, State::silent);
  write_state(id, peer);
}

void HeartbeatMonitor::set_state(const io::NodeId& id, Peer& peer, State state) {
  if (std::exchange(peer.state, state) == state) return;
  std::erase_if(changes_, [&id](const StateChange& change) { return change.id == id; });
  if (changes_.size() == max_state_changes) changes_.pop_front();
  changes_.push_back({.id = id, .state = state, .at = clock_.monotonic()});
}

void HeartbeatMonitor::compare_state(const io::NodeId& id, State state) {
  const MutexLock guard(mutex_);
  const auto known = known_.find(id);
  if (known != known_.end() && known->second.state != state) known->second.in_doubt = true;
}

std::vector<HeartbeatMonitor::StateChange> HeartbeatMonitor::recent_changes() const {
  const io::MonotonicTime now = clock_.monotonic();
  std::vector<StateChange> recent;
  const MutexLock guard(mutex_);
  std::ranges::copy_if(changes_, std::back_inserter(recent),
                       [now](const StateChange& change) { return now - change.at <= state_change_ttl; });
  return recent;
}

void HeartbeatMonitor::follow(const io::NodeId& id) const {
  const MutexLock guard(mutex_);
  const auto known = known_.find(id);
  if (known != known_.end()) known->second.followed_until = clock_.monotonic() + follow_duration;
}

HeartbeatMonitor::Report HeartbeatMonitor::report(const io::NodeId& id) const {
  const MutexLock guard(mutex_);
  const auto known = known_.find(id);
  return known == known_.end() ? Report() : known->second.report;
}

// Returns null if the member has not responded yet.
const HeartbeatMonitor::Heartbeat* HeartbeatMonitor::last_heartbeat(const io::NodeId& id) const {
  const auto known = known_.find(id);
  return known != known_.end() && known->second.heartbeat ? &*known->second.heartbeat : nullptr;
}

bool HeartbeatMonitor::leaving(const io::NodeId& id) const {
  const MutexLock guard(mutex_);
  const Heartbeat* last = last_heartbeat(id);
  return last != nullptr && last->leaving;
}

bool HeartbeatMonitor::Peer::is_fresh(io::MonotonicTime now) const {
  if (!heartbeat || heartbeat->unreachable) return false;
  if (report.failed_pings == 0 && now - heartbeat->at <= heartbeat->validity) return true;
  // A ping from the member makes up for one timeout. It must not hide for long that a path works in only one direction.
  return report.failed_pings <= failed_pings_per_timeout &&
         now - std::max(heartbeat->at, pinged_this_node) <= heartbeat_ttl;
}

std::optional<HeartbeatMonitor::Load> HeartbeatMonitor::fresh(const io::NodeId& id) const {
  const MutexLock guard(mutex_);
  const auto known = known_.find(id);
  if (known == known_.end() || !known->second.is_fresh(clock_.monotonic())) return std::nullopt;
  return Load{.bytes = known->second.report.backlog.load, .at = known->second.heartbeat->at};
}

bool HeartbeatMonitor::responds(const io::NodeId& id) const {
  return id == members_.self() || records_.state_of(id).value_or(io::PeerState::down) != io::PeerState::down;
}

bool HeartbeatMonitor::is_running(const io::NodeId& id, const std::string& boot) const {
  if (id == members_.self()) return !leaving_ && boot == boot_;
  if (!fresh(id)) return false;
  const MutexLock guard(mutex_);
  const Heartbeat* last = last_heartbeat(id);
  return last != nullptr && !last->leaving && last->boot == boot;
}

bool HeartbeatMonitor::is_link_full(const io::NodeId& id) const {
  if (own_backlog().is_link_full()) return true;
  const MutexLock guard(mutex_);
  const auto known = known_.find(id);
  return known != known_.end() && known->second.report.backlog.is_link_full();
}

bool HeartbeatMonitor::is_any_link_full() const {
  if (own_backlog().is_link_full()) return true;
  std::vector<io::NodeId> full;
  {
    const MutexLock guard(mutex_);
    for (const auto& [id, peer] : known_) {
      if (peer.report.backlog.is_link_full()) full.push_back(id);
    }
  }
  return std::ranges::any_of(full, [this](const io::NodeId& id) { return fresh(id).has_value(); });
}

}  // namespace hansa::cluster
