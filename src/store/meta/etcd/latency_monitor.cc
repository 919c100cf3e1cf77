#include "store/meta/etcd/latency_monitor.h"

#include <algorithm>
#include <numeric>
#include <set>
#include <utility>

namespace hansa::meta::etcd {
namespace {

constexpr io::Duration fast_latency = io::nominal_commit_latency / 2;  // One such measurement ends the stretching.
constexpr std::size_t max_latency_samples = 8;
constexpr io::Duration max_measured_latency = std::chrono::seconds(20);
constexpr io::Duration latency_lifetime = std::chrono::minutes(1);  // Lets the latency outlast an election.
constexpr io::Duration measurement_pause = std::chrono::seconds(1);
constexpr std::size_t members_per_measurement_pause = 10;
constexpr io::Duration min_read_delay = std::chrono::seconds(1);
constexpr io::Duration max_read_delay = std::chrono::seconds(5);
constexpr io::Duration leader_check_interval = std::chrono::milliseconds(400);
constexpr io::Duration disk_check_interval = std::chrono::milliseconds(200);
// Both follow from etcd's default election timeout of one second.
constexpr io::Duration filler_write_interval = std::chrono::milliseconds(400);
constexpr io::Duration latency_that_risks_elections = std::chrono::seconds(1);

io::Task<void> send_filler_write(std::shared_ptr<Channel> channel, TxnRequest write) {
  // etcd appends the entry although the call has timed out.
  static_cast<void>(co_await channel->txn(std::move(write), filler_write_interval));
}

}  // namespace

io::Duration sustained_latency(const std::deque<io::Duration>& samples) {
  if (std::accumulate(samples.begin(), samples.end(), io::Duration()) < min_measured_time) return {};
  return std::ranges::min(samples);
}

struct LatencyMonitor::Race {
  std::shared_ptr<Channel> current;
  io::MonotonicTime began;
  std::optional<io::Duration> fastest = std::nullopt;
  std::set<const Channel*> refused = {};  // Their writes have failed without being slow.
};

void LatencyMonitor::note_call(io::MonotonicTime began) {
  if (ports_.clock.monotonic() - began > io::nominal_commit_latency) late_.notify();
}

io::Task<void> LatencyMonitor::run() {
  io::TaskContext& context = co_await io::current_context();
  while (!context.cancelled()) {
    if (!co_await late_.wait()) break;
    io::TaskScope scope(context.executor());
    scope.spawn("etcd quorum", watch_quorum());
    if (ports_.disks_frozen) scope.spawn("etcd disks", watch_disks());
    scope.spawn("etcd filler writes", keep_voters_syncing());
    co_await measure_while_slow();
    co_await scope.close();
    has_quorum_ = false;
    frozen_ = false;
  }
}

io::Task<void> LatencyMonitor::measure_while_slow() {
  measured_at_ = ports_.clock.monotonic();
  if (!failed_) applied_ = 0;  // A restore lowers the index.
  if (!failed_) undecided_until_ = measured_at_ + max_wait_for_latency;
  io::Duration unanswered{};  // The time of the measurements that have failed in a row although etcd had a leader.
  do {
    // A change of the leader loses the write, so a known latency limits the wait for it.
    const bool known = !failed_ && ports_.endpoints.is_slow();
    const io::Duration attempt = std::min(ports_.endpoints.stretched(attempt_deadline), max_measured_latency);
    // Voters with frozen disks still name a leader, so on an external etcd only this limit ends the stretching.
    const bool sees_disks = ports_.disks_frozen != nullptr;
    const io::Duration timeout = (sees_disks ? max_measured_latency : attempt) + max_wait_for_latency;
    const io::Duration limit = ports_.endpoints.is_slow() ? timeout : max_measured_latency;
    const io::MonotonicTime began = ports_.clock.monotonic();
    io::Duration deadline = known ? attempt : std::max(limit - unanswered, max_wait_for_latency);
    // The first measurement must end within max_wait_for_latency, or late calls would count as an outage meanwhile.
    if (sees_disks && !known && !failed_) deadline = frozen_after;
    auto sample = co_await measure(deadline);
    if (!sample && sees_disks && ports_.endpoints.is_slow()) {
      if (co_await has_applied_more()) sample = std::min(ports_.clock.monotonic() - began, max_measured_latency);
    }
    const io::Duration took = ports_.clock.monotonic() - began;
    unanswered = sample || !has_quorum_ ? io::Duration::zero() : unanswered + took;
    // With a leader and no frozen disks, the first measurement that times out shows that a commit takes longer still.
    const bool timed_out = sees_disks && !failed_ && unanswered >= min_read_delay;
    if (sample || timed_out) samples_.push_back(sample.value_or(took));
    if (samples_.size() > max_latency_samples) samples_.pop_front();
    if (unanswered >= limit) samples_.clear();
    failed_ = !sample;
    if (sample) measured_at_ = ports_.clock.monotonic();
    if (sample ? *sample < fast_latency : ports_.clock.monotonic() - measured_at_ > latency_lifetime) samples_.clear();
    publish();
    undecided_until_ = io::MonotonicTime();
    if (sample && samples_.size() == 1) continue;  // A single pause of etcd should stretch deadlines only briefly.
    if (!co_await io::sleep_for(measurement_pause * pause_factor())) break;
  } while (!samples_.empty() || frozen_);
}

io::Task<std::optional<io::Duration>> LatencyMonitor::measure(io::Duration deadline) {
  Race race{.current = ports_.endpoints.current(), .began = ports_.clock.monotonic()};
  io::TaskScope scope((co_await io::current_context()).executor());
  writes_ = &scope;
  for (auto& channel : ports_.endpoints.all()) {
    scope.spawn("etcd write", write_to(channel, std::min(deadline, max_measured_latency), &race));
    scope.spawn("etcd read", read_from(channel, std::min(deadline, max_measured_latency), &race));
  }
  co_await scope.join();
  writes_ = nullptr;
  co_return race.fastest;
}

io::Task<void> LatencyMonitor::write_to(std::shared_ptr<Channel> channel, io::Duration deadline, Race* race) {
  const auto reply = co_await channel->txn(ports_.empty_write, deadline);
  if (!reply && ports_.clock.monotonic() - race->began < min_read_delay) race->refused.insert(channel.get());
  if (!reply) co_return;
  const bool first = !race->fastest;
  if (first) race->fastest = ports_.clock.monotonic() - race->began;
  if (channel != race->current && *race->fastest < fast_latency) {
    // etcd is fast, so this endpoint replaces the current one unless that responds soon and ends the wait.
    if (!first) co_return;
    if (!co_await io::sleep_for(io::nominal_commit_latency)) co_return;
    ports_.endpoints.use(channel);
    ports_.on_switch();
  }
  writes_->cancel();
}

// etcd gives up a write after about seven seconds, so none may ever succeed. A linearizable read that ends while the
// write is unanswered shows that etcd works, and that a commit takes at least this long.
io::Task<void> LatencyMonitor::read_from(std::shared_ptr<Channel> channel, io::Duration deadline, Race* race) {
  const io::Duration delay = std::clamp(2 * ports_.endpoints.latency(), min_read_delay, max_read_delay);
  if (!co_await io::sleep_for(delay)) co_return;
  if (race->refused.contains(channel.get())) co_return;
  RangeRequest request{.key = ports_.empty_write.success.front().key, .end = {}};
  if (!co_await channel->range(std::move(request), deadline)) co_return;
  if (race->fastest) co_return;
  race->fastest = ports_.clock.monotonic() - race->began;
  writes_->cancel();
}

// Returns true if etcd has applied entries since the last measurement that got no response. With a backlog of entries,
// it gives up reads as well as writes although it works.
io::Task<bool> LatencyMonitor::has_applied_more() {
  const auto channel = ports_.endpoints.current();
  const auto status = co_await ports_.endpoints.while_slow(*channel, channel->status(max_measured_latency));
  if (!status || status->raft_applied <= applied_) co_return false;
  applied_ = status->raft_applied;
  co_return true;
}

io::Task<void> LatencyMonitor::watch_quorum() {
  std::optional<io::MonotonicTime> doubted_since;
  do {
    if (!doubted_since) doubted_since = ports_.clock.monotonic();
    io::TaskScope scope((co_await io::current_context()).executor());
    const auto channels = ports_.endpoints.all();
    const std::size_t majority = channels.size() / 2 + 1;
    std::size_t missing = majority;
    for (const auto& channel : channels) scope.spawn("etcd leader", check_leader_at(channel, &missing));
    co_await scope.join();
    if (missing == 0) {
      doubted_since.reset();
    } else {
      // A follower that has missed its leader for a moment reports none until its next fsync has ended.
      const bool may_be_syncing = missing < majority && ports_.endpoints.latency() >= frozen_after &&
                                  ports_.clock.monotonic() - *doubted_since < frozen_after;
      if (!may_be_syncing) lose_quorum();
    }
  } while (co_await io::sleep_for(leader_check_interval));
}

io::Task<void> LatencyMonitor::check_leader_at(std::shared_ptr<Channel> channel, std::size_t* missing) {
  const auto led = co_await channel->check_leader(attempt_deadline);
  if (!led && led.error().code == ErrorCode::cancelled) co_return;
  ports_.endpoints.set_cut_off(channel, !led);
  if (!led && ports_.endpoints.is_slow() && ports_.endpoints.current() == channel) {
    ports_.endpoints.fail_over(channel);
    ports_.on_switch();
  }
  if (!led || *missing == 0 || --*missing > 0) co_return;
  has_quorum_ = !frozen_;
  publish();
}

io::Task<void> LatencyMonitor::watch_disks() {
  bool suspected = false;  // After a pause of the voters' machines, any fsync seems overdue for a moment.
  while (co_await io::sleep_for(disk_check_interval)) {
    if (writes_ == nullptr && samples_.empty() && !failed_ && !frozen_) continue;  // etcd has proved to be fast.
    const bool reported = co_await ports_.disks_frozen();
    const bool confirmed = std::exchange(suspected, reported) && reported;
    frozen_ = confirmed && ports_.clock.monotonic() - measured_at_ >= frozen_after;
    if (!frozen_) continue;
    lose_quorum();
    ports_.on_frozen();
  }
}

// A voter neither answers nor advances its election timer during an fsync. If an fsync outlasts the election timeout,
// an idle voter therefore takes the busy ones for dead, and the leader steps down. Steady writes leave no voter idle.
io::Task<void> LatencyMonitor::keep_voters_syncing() {
  io::TaskScope scope((co_await io::current_context()).executor());
  while (co_await io::sleep_for(filler_write_interval * pause_factor())) {
    if (!is_undecided() && ports_.endpoints.latency() < latency_that_risks_elections) continue;
    for (auto& channel : ports_.endpoints.all()) {
      scope.spawn("etcd filler write", send_filler_write(std::move(channel), ports_.empty_write));
    }
  }
  co_await scope.close();
}

int LatencyMonitor::pause_factor() const {
  return static_cast<int>(1 + ports_.members() / members_per_measurement_pause);
}

void LatencyMonitor::lose_quorum() {
  has_quorum_ = false;
  publish();
  if (writes_ != nullptr) writes_->cancel();  // The length of an outage does not count as latency.
}

void LatencyMonitor::publish() {
  sustained_ = sustained_latency(samples_);
  ports_.endpoints.set_latency(has_quorum_ && !samples_.empty() ? std::ranges::max(samples_) : io::Duration::zero());
}

}  // namespace hansa::meta::etcd
