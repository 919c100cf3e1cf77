// Fault injection for ClusterPushPull, and the healing of all faults at the end of a run.
#include "sim/workloads/cluster_push_pull.h"
#include "sim/workloads/fault_loop.h"

namespace hansa::sim {
namespace {

constexpr std::uint64_t max_member_pause_ms = 6000;            // Of a member's process.
constexpr std::uint64_t max_member_clock_step_hours = 50'000;  // Largest step of a wall clock.
constexpr std::uint64_t slowest_message_ms = 1500;
constexpr int ticks_of_pause = 10;
constexpr io::Duration recovery_timeout = std::chrono::minutes(3);
constexpr std::uint64_t max_calls_before_disk_fault = 300;  // Disk calls before an injected failure.
constexpr std::uint64_t slowest_call_ms = 60;               // On a slow disk.

}  // namespace

void ClusterPushPull::inject_faults() {
  check_watermarks(false);
  if (random_.one_in(3)) cluster_.heal();
  if (options_.crashes) inject_member_faults();
  inject_churn();
  if (options_.disk_faults) inject_disk_faults();
  if (options_.partitions) inject_network_faults();
  if (options_.etcd_faults) inject_etcd_faults();
}

void ClusterPushPull::inject_member_faults() {
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    if (cluster_.running(i) || is_absent(i) || !member_random_.one_in(2)) continue;
    corrupt_blob(i);
    cluster_.start(i);
  }
  const std::size_t chosen = member_random_.below(cluster_.size());
  if (member_random_.one_in(6)) {
    cluster_.executor(chosen).pause(std::chrono::milliseconds(member_random_.below(max_member_pause_ms)));
  }
  if (member_random_.one_in(8)) {
    const auto hours = static_cast<std::int64_t>(member_random_.below(2 * max_member_clock_step_hours)) -
                       static_cast<std::int64_t>(max_member_clock_step_hours);
    cluster_.clock(chosen).jump_wall(std::chrono::hours(hours));
  }
  if (member_random_.one_in(8)) cluster_.clock(chosen).set_drift(draw_drift(member_random_, cluster_.max_drift()));
  const std::size_t paused = process_random_.below(cluster_.size());
  inject_process_faults(cluster_.executor(paused), cluster_.clock(paused), process_random_, longest_pause());
  const std::size_t victim = member_random_.below(cluster_.size());
  if (!cluster_.running(victim) || !member_random_.one_in(5)) return;
  ++crashes_;
  switch (member_random_.below(4)) {
    case 0: cluster_.stop(victim); break;
    case 1: cluster_.kill(victim, Loss::nothing); break;
    default: cluster_.kill(victim, Loss::unsynced); break;
  }
}

io::Duration ClusterPushPull::longest_pause() const {
  return grace_ / static_cast<int>(catalog::ticks_per_grace) * ticks_of_pause;
}

// Makes one disk fail a call, run out of space or become slow, until the next round of faults.
void ClusterPushPull::inject_disk_faults() {
  for (std::size_t i = 0; i < cluster_.size(); ++i) heal_disk(i);
  const std::size_t chosen = disk_random_.below(cluster_.size());
  auto& disk = cluster_.disk(chosen);
  if (disk_random_.one_in(6)) {
    disk.fail({.call = disk_random_.one_in(2) ? Call::any : Call::sync,
               .nth = disk_random_.between(1, max_calls_before_disk_fault)});
  }
  if (disk_random_.one_in(10)) disk.fail({.call = Call::write, .code = ErrorCode::out_of_space, .permanent = true});
  if (disk_random_.one_in(8))
    disk.set_delay(io::Duration::zero(), std::chrono::milliseconds(disk_random_.below(slowest_call_ms)));
}

// This lasts until heal_all(), so that the members have the time to notice it.
void ClusterPushPull::slow_down_one_member(SimRandom& random) {
  const std::size_t chosen = random.below(cluster_.size());
  if (options_.disk_faults && random.one_in(2)) {
    cluster_.disk(chosen).set_sync_delay(std::chrono::milliseconds(random.between(100, 700)));
  } else if (options_.partitions) {
    cluster_.network().set_rate(cluster_.id(chosen), random.between(100, 1000) * KiB);
  }
}

void ClusterPushPull::heal_disk(std::size_t member) {
  cluster_.disk(member).clear_faults();
  cluster_.disk(member).set_delay(io::Duration::zero(), io::Duration::zero());
}

void ClusterPushPull::inject_network_faults() {
  const std::size_t one = network_random_.below(cluster_.size());
  const std::size_t other = network_random_.below(cluster_.size());
  switch (network_random_.below(12)) {
    case 0:
    case 1:
      if (one != other) cluster_.cut(one, other);
      break;
    case 2:
      cluster_.cut_from_peers(one);
      if (network_random_.one_in(2)) cluster_.cut_from_etcd(one);
      break;
    case 3: cluster_.cut_from_etcd(one); break;
    case 5:
    case 6:
      if (one != other) cluster_.lose(one, other);
      break;
    case 4: cluster_.cut_from_etcd(one, network_random_.below(SimCluster::endpoints)); break;
    default: break;
  }
  NetworkOptions options{.drop_per_mille = network_random_.one_in(3) ? network_random_.below(60) : 0};
  if (message_random_.one_in(4))
    options.max_delay = std::chrono::milliseconds(message_random_.between(5, slowest_message_ms));
  if (message_random_.one_in(4)) options.duplicate_per_mille = message_random_.below(60);
  cluster_.network().set(options);
}

void ClusterPushPull::inject_etcd_faults() {
  auto& etcd = cluster_.etcd();
  if (etcd_random_.one_in(3)) etcd.set_faults(draw_etcd_faults(etcd_random_));
  switch (etcd_random_.below(20)) {
    case 0: etcd.set_available(false); break;
    case 1:
    case 2: etcd.pause(SimCluster::endpoint(etcd_random_.below(SimCluster::endpoints))); break;
    case 3: etcd.set_down_endpoints({SimCluster::endpoint(etcd_random_.below(SimCluster::endpoints))}); break;
    case 4: etcd.compact(etcd.state().revision - etcd_random_.below(etcd.state().revision / 4 + 1)); break;
    case 5: etcd.break_watches(); break;
    case 6: etcd.repeat_all(); break;
    case 7: etcd.put_foreign("elsewhere/key", "not ours"); break;
    case 8: etcd.no_space = true; break;
    default: break;
  }
  if (etcd_random_.one_in(2)) etcd.no_space = false;
}

// Ends all faults and starts every member.
void ClusterPushPull::heal_all() {
  auto& etcd = cluster_.etcd();
  etcd.set_faults({});
  etcd.no_space = false;
  cluster_.network().set({});
  cluster_.heal();
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    heal_disk(i);
    cluster_.disk(i).set_sync_delay({});
    cluster_.network().set_rate(cluster_.id(i), 0);
    if (!cluster_.running(i) && !is_absent(i)) cluster_.start(i);
  }
  world_.run_for(cluster_.end_pauses());
  extend_absence();
  joined_ = true;
  cluster_.start_all();
}

void ClusterPushPull::wait_until_drained() {
  constexpr io::Duration poll_interval = std::chrono::milliseconds(100);
  const io::Duration end = world_.now() + recovery_timeout;
  while (!replace_drained() && world_.now() < end) world_.run_for(poll_interval);
  if (replace_drained()) return;
  violation("the drain did not finish after all faults were healed");
  cluster_.log_status();
}

// Waits until all members have joined. Otherwise reports violations and returns false.
bool ClusterPushPull::wait_for_recovery() {
  if (cluster_.wait_until_joined(recovery_timeout)) return true;
  cluster_.log_status();
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    const std::string name = "node-" + std::to_string(i + 1);
    if (!cluster_.ready(i)) {
      violation(name + " is not ready after all faults were healed: " + cluster_.start_error(i));
      continue;
    }
    const auto health = cluster_.node(i)->status();
    violation(name + " sees " + std::to_string(health.members_alive) +
              " live members or an incomplete layout after all faults were healed; alarm: " + health.metadata->alarm);
  }
  return false;
}

}  // namespace hansa::sim
