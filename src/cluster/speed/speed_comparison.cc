#include "cluster/speed/speed_comparison.h"

#include <algorithm>
#include <utility>

#include "base/io/wait.h"
#include "base/json.h"
#include "cluster/status/condition.h"

namespace hansa::cluster {
namespace {

constexpr std::size_t echo_bytes = 64 * KiB;
constexpr io::Duration echo_timeout = std::chrono::milliseconds(900);

io::Task<Result<io::PeerResponse>> answer_echo(io::NodeId, io::PeerRequest request) {
  if (!request.body) co_return make_error(ErrorCode::invalid, "the echo request has no body");
  // An older member that asks for another kind of probe would misread the time. After an error, its speed is unknown.
  if (!parse_json(request.arguments).empty()) co_return make_error(ErrorCode::unsupported, "an echo has no arguments");
  HANSA_CO_TRY(std::string bytes,
               co_await io::with_deadline(2 * echo_timeout, io::read_to_end(request.body, echo_bytes)));
  co_return io::PeerResponse{.result = "{}", .body = std::make_shared<io::BufferedSource>(std::move(bytes))};
}

io::Task<Result<void>> call_echo(io::PeerNetwork* peers, io::NodeId to) {
  io::PeerRequest request{
      .verb = "echo", .arguments = "{}", .body = std::make_shared<io::BufferedSource>(std::string(echo_bytes, 'e'))};
  HANSA_CO_TRY(const auto response, co_await peers->call(std::move(to), std::move(request)));
  if (response.body) HANSA_CO_RETURN_IF_ERROR(co_await io::read_to_end(response.body, echo_bytes));
  co_return {};
}

io::PeerRecord peer_record_of(const Condition* condition, const SpeedReport* speed) {
  return {.unready = condition != nullptr && condition->is_faulty(),
          .cannot_store = condition != nullptr && !condition->can_store(),
          .latencies = speed != nullptr ? speed->latencies : io::Latencies(),
          .slow = speed != nullptr ? speed->slow : io::Latencies()};
}

}  // namespace

void SpeedComparison::serve(PeerDispatch& dispatch) {
  dispatch.on("echo", answer_echo);
}

SpeedTracker& SpeedComparison::tracker_of(io::Resource resource) {
  return trackers_.try_emplace(resource, kind_of(resource).floor).first->second;
}

std::optional<io::Duration> SpeedComparison::probe_interval(io::Resource resource) {
  if (reports_.empty()) return std::nullopt;
  bool urgent = tracker_of(resource).is_unsettled() || tracker_of(resource).is_suspected();
  // A peer that is about to call itself slow needs current figures, since all members may have become slow together.
  for (const auto& [id, report] : reports_) urgent |= report.speed && report.speed->suspected.contains(resource);
  return speed_round * (urgent ? 1 : kind_of(resource).probe_rounds);
}

void SpeedComparison::add(io::Resource resource, const Result<io::Duration>& took) {
  if (!took) return tracker_of(resource).forget_samples();
  const int lags = resource == io::Resource::bucket ? lags_per_request : 0;  // probe_link() subtracts them itself.
  tracker_of(resource).add(*took - lags * std::ranges::max(lags_));
}

void SpeedComparison::compare(io::Duration lag, const io::Latencies& unfinished) {
  reports_.clear();
  for (const MemberState& member : ports_.members.members()) {
    if (member.id == ports_.members.self() || ports_.heartbeats.leaving(member.id)) continue;
    HeartbeatMonitor::Report report = ports_.heartbeats.report(member.id);
    const bool heard = report.speed || report.condition;
    if (heard && ports_.heartbeats.responds(member.id)) reports_.emplace(member.id, std::move(report));
  }
  SpeedReport own{.link_busy = link_busy_};
  for (auto& [resource, tracker] : trackers_) {
    // The probe of the link has a short deadline, and the peer may be the slow end.
    if (resource != io::Resource::link && unfinished.contains(resource))
      tracker.add_unfinished(unfinished.at(resource));
    std::vector<io::Duration> latencies;
    for (const auto& [id, report] : reports_) {
      if (report.speed && report.speed->latencies.contains(resource))
        latencies.push_back(report.speed->latencies.at(resource));
    }
    const auto others = upper_median(std::move(latencies));
    tracker.judge(others, 2 * static_cast<int>(max_skipped_rounds(reports_.size())));
    if (const auto latency = tracker.latency()) own.latencies[resource] = *latency;
    if (others && tracker.is_slow()) own.slow[resource] = *others;
    if (others && tracker.is_suspected()) own.suspected[resource] = *others;
  }
  if (lags_.size() == speed_samples) lags_.pop_front();
  lags_.push_back(std::max(lag, tracker_of(io::Resource::cpu).latency().value_or(io::Duration::zero())));
  own.lag = std::ranges::max(lags_);
  publish(std::move(own));
}

// Stays with one peer while it answers quickly. Only a node whose own link is slow thus gets many slow samples.
io::Task<Result<io::Duration>> SpeedComparison::probe_link() {
  std::map<io::NodeId, std::shared_ptr<const SpeedReport>> peers;
  for (const auto& [id, report] : reports_) {
    if (report.speed) peers.emplace(id, report.speed);
  }
  if (peers.empty()) co_return make_error(ErrorCode::unavailable, "no member responds");
  const auto next = peers.upper_bound(echo_after_);
  const auto [peer, speed] = next == peers.end() ? *peers.begin() : *next;

  const io::MonotonicTime began = ports_.clock.monotonic();
  const auto echoed = co_await io::with_deadline(echo_timeout, call_echo(&ports_.peers, peer));
  const io::Duration took = ports_.clock.monotonic() - began;
  if (!echoed || 2 * took >= kind_of(io::Resource::link).floor) echo_after_ = peer;
  if (!echoed && echoed.error().code != ErrorCode::timeout) co_return echoed.error();

  const io::Duration by_traffic = link_time_by_traffic();
  link_busy_ = is_link_busy(took, by_traffic);
  // A node that is already slow needs a quick probe to recover.
  const bool peers_are_loaded = are_peers_loaded() && !tracker_of(io::Resource::link).is_slow();
  const auto sample = link_latency({.took = took,
                                    .by_traffic = by_traffic,
                                    .lag = speed->lag + std::ranges::max(lags_),
                                    .peers_are_loaded = peers_are_loaded});
  if (!sample)
    co_return make_error(ErrorCode::unavailable, "the loaded links of other members may explain the slow probe");
  co_return *sample;
}

// A few large downloads saturate a link without making it count as full, but its probes then wait.
bool SpeedComparison::are_peers_loaded() const {
  const auto is_full = [](const auto& one) { return one.second.backlog.is_link_full(); };
  const auto is_busy = [](const auto& one) { return one.second.speed && one.second.speed->link_busy; };
  return std::ranges::any_of(reports_, is_full) || 2 * std::ranges::count_if(reports_, is_busy) > std::ssize(reports_);
}

// Returns the time in which the node has recently moved as many bytes as a probe does. A probe waits in the queue of a
// link that clients fill, but such a link is not thin.
io::Duration SpeedComparison::link_time_by_traffic() {
  if (ports_.traffic == nullptr) return echo_timeout;
  const std::uint64_t total = ports_.traffic->sent() + ports_.traffic->received();
  const io::MonotonicTime now = ports_.clock.monotonic();
  const auto probes = static_cast<std::int64_t>((total - std::exchange(traffic_bytes_, total)) / (2 * echo_bytes));
  return (now - std::exchange(traffic_at_, now)) / std::max<std::int64_t>(probes, 1);
}

void SpeedComparison::publish(SpeedReport own) {
  const io::NodeId& self = ports_.members.self();
  io::PeerRecords::Map records{{self, peer_record_of(ports_.heartbeats.condition_of(self).get(), &own)}};
  for (const auto& [id, report] : reports_) {
    records[id] = peer_record_of(report.condition.get(), report.speed.get());
  }
  for (const MemberState& member : ports_.members.members()) {
    if (const auto state = ports_.records.state_of(member.id)) records[member.id].state = state;
  }
  keep_one_usable(records);
  const bool was_slow = ports_.records.is_self_slow();
  if (records[self].is_slow() && !was_slow) {
    ports_.log.warn("this node is much slower than the other members, which now avoid it",
                    {{"reason", slow_cause(records[self])}});
  } else if (!records[self].is_slow() && was_slow) {
    ports_.log.info("this node is no longer slower than the other members");
  }
  ports_.records.set_reports(self, std::move(records));
  ports_.heartbeats.set_speed(std::make_shared<const SpeedReport>(std::move(own)));
}

}  // namespace hansa::cluster
