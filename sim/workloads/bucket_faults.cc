#include "sim/workloads/bucket_faults.h"

#include <algorithm>
#include <chrono>

#include "sim/workloads/fault_loop.h"

namespace hansa::sim {

BucketFaultInjector::BucketFaultInjector(World& world, BucketCluster& cluster, BucketFaultKinds kinds,
                                         std::uint64_t& crashes)
    : world_(world),
      cluster_(cluster),
      kinds_(kinds),
      crashes_(crashes),
      heal_random_(world.random("healing")),
      member_random_(world.random("members")),
      disk_random_(world.random("disks")),
      network_random_(world.random("network faults")),
      bucket_random_(world.random("bucket faults")),
      loss_random_(world.random("time of the log loss")),
      loss_(world, cluster) {}

void BucketFaultInjector::inject() {
  if (kinds_.crashes && !paused_across_trim_ && heal_random_.one_in(25)) pause_across_trim();
  if (kinds_.bucket && !lost_log_item_ && loss_random_.one_in(6)) lose_log_item();
  if (heal_random_.one_in(2)) cluster_.heal();
  cluster_.restart_failed();
  if (kinds_.crashes) inject_crashes();
  if (kinds_.crashes) inject_pauses();
  if (kinds_.disks) inject_disk_faults();
  if (kinds_.network) inject_network_faults();
  if (kinds_.bucket) inject_bucket_faults();
}

void BucketFaultInjector::kill_and_wipe_all() {
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    if (cluster_.running(i)) cluster_.kill(i, Loss::nothing);
    cluster_.wipe(i);
  }
}

void BucketFaultInjector::inject_crashes() {
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    if (cluster_.running(i) || member_random_.one_in(3)) continue;
    if (member_random_.one_in(2)) cluster_.wipe(i);
    cluster_.start(i);
  }
  if (member_random_.one_in(60)) {
    ++crashes_;
    kill_and_wipe_all();
  }
  const std::size_t victim = member_random_.below(cluster_.size());
  if (!cluster_.running(victim) || !member_random_.one_in(8)) return;
  ++crashes_;
  switch (member_random_.below(3)) {
    case 0: cluster_.stop(victim); break;
    case 1: cluster_.kill(victim, Loss::nothing); break;
    default: cluster_.kill(victim, Loss::unsynced); break;
  }
}

void BucketFaultInjector::inject_pauses() {
  constexpr std::uint64_t longest_pause_ms = 10'000;
  constexpr std::uint64_t max_events_before_pause = 200;
  constexpr std::int64_t max_clock_step_hours = 50'000;
  const std::size_t chosen = member_random_.below(cluster_.size());
  if (member_random_.one_in(5)) {
    const std::chrono::milliseconds duration(member_random_.below(longest_pause_ms));
    cluster_.executor(chosen).pause_after(member_random_.between(1, max_events_before_pause), duration);
  }
  inject_process_faults(cluster_.executor(chosen), cluster_.clock(chosen), member_random_, std::chrono::seconds(1));
  if (member_random_.one_in(8)) {
    const auto hours = static_cast<std::int64_t>(member_random_.below(2 * max_clock_step_hours)) - max_clock_step_hours;
    cluster_.clock(chosen).jump_wall(std::chrono::hours(hours));
  }
  if (member_random_.one_in(8)) cluster_.clock(chosen).set_drift(draw_drift(member_random_, cluster_.max_drift()));
}

// Entries are deleted only after two more checkpoints, which the other members rarely achieve during random faults.
void BucketFaultInjector::pause_across_trim() {
  constexpr std::uint64_t max_events_before_pause = 100;
  const std::chrono::milliseconds duration(heal_random_.between(6000, 12'000));
  end_service_faults();
  cluster_.start_all();
  SimExecutor& paused = cluster_.executor(heal_random_.below(cluster_.size()));
  paused.pause_after(heal_random_.between(1, max_events_before_pause), duration);
  paused_across_trim_ = true;
  world_.run_for(duration + std::chrono::seconds(1));
}

// The other faults go on for a while, except those that could destroy the last view with the deleted entry.
void BucketFaultInjector::lose_log_item() {
  constexpr std::uint64_t max_further_rounds = 4;
  constexpr std::uint64_t longest_round_ms = 1500;
  for (std::size_t i = 0; i < cluster_.size(); ++i) cluster_.disk(i).clear_faults();
  lost_log_item_ = (loss_random_.one_in(3) && loss_.delete_last_entry()) || loss_.delete_old_item();
  if (!lost_log_item_) return;
  for (std::uint64_t rounds = loss_random_.below(max_further_rounds); rounds > 0; --rounds) {
    if (kinds_.crashes) inject_pauses();
    if (kinds_.network) inject_network_faults();
    world_.run_for(std::chrono::milliseconds(loss_random_.below(longest_round_ms)));
  }
  if (kinds_.crashes && loss_random_.one_in(4)) {
    ++crashes_;
    for (std::size_t i = 0; i < cluster_.size(); ++i) {
      if (cluster_.running(i)) cluster_.kill(i, Loss::nothing);
    }
  }
  end_service_faults();
  cluster_.start_all();
  world_.run_for(cluster_.end_pauses());
  loss_problems_ = loss_.follow_messages();
  if (!kinds_.crashes || !loss_problems_.empty() || loss_random_.one_in(2)) return;
  ++crashes_;
  kill_and_wipe_all();  // From now on, only the repaired log has the acknowledged writes.
  cluster_.start_all();
}

void BucketFaultInjector::end_service_faults() {
  cluster_.heal();
  cluster_.network().set({});
  for (BucketModel& service : cluster_.services()) service.set_faults({});
  for (std::size_t i = 0; i < cluster_.size(); ++i) cluster_.disk(i).clear_faults();
}

// Makes one disk fail a call or run out of space, until the next round of faults.
void BucketFaultInjector::inject_disk_faults() {
  constexpr std::uint64_t max_calls_before_fault = 300;
  for (std::size_t i = 0; i < cluster_.size(); ++i) cluster_.disk(i).clear_faults();
  SimDisk& disk = cluster_.disk(disk_random_.below(cluster_.size()));
  if (disk_random_.one_in(12)) disk.fail({.call = Call::any, .nth = disk_random_.between(1, max_calls_before_fault)});
  if (disk_random_.one_in(24)) disk.fail({.call = Call::write, .code = ErrorCode::out_of_space, .permanent = true});
}

// Lost and slow messages make a sender hand its batch to a second writer while the first may still append it.
void BucketFaultInjector::inject_network_faults() {
  const std::size_t one = network_random_.below(cluster_.size());
  const std::size_t other = network_random_.below(cluster_.size());
  if (one != other && network_random_.one_in(5)) cluster_.cut(one, other);
  if (one != other && network_random_.one_in(3)) cluster_.lose(one, other);
  NetworkOptions options{.response_timeout = std::chrono::seconds(3)};
  if (network_random_.one_in(3)) options.drop_per_mille = network_random_.below(150);
  if (network_random_.one_in(4)) options.max_delay = std::chrono::milliseconds(network_random_.between(5, 600));
  if (network_random_.one_in(4)) options.duplicate_per_mille = network_random_.below(60);
  cluster_.network().set(options);
}

void BucketFaultInjector::inject_bucket_faults() {
  for (BucketModel& service : cluster_.services()) {
    if (bucket_random_.one_in(3)) service.set_faults(draw_bucket_faults(bucket_random_));
    if (bucket_random_.one_in(30)) service.set_available(false);
    if (bucket_random_.one_in(12)) cluster_.cut_from(service, bucket_random_.below(cluster_.size()));
  }
}

std::vector<std::string> BucketFaultInjector::await_members() {
  constexpr int max_rounds = 30;
  for (int round = 0; round < max_rounds && cluster_.stops().empty(); ++round) {
    cluster_.restart_failed();
    if (cluster_.wait_until_joined(std::chrono::seconds(2))) break;
  }
  std::vector<std::string> problems = cluster_.stops();
  for (std::size_t i = 0; i < cluster_.size() && problems.empty(); ++i) {
    const std::string name = "node-" + std::to_string(i + 1);
    if (!cluster_.running(i)) continue;
    if (!cluster_.ready(i)) {
      problems.push_back(name + " is not ready after all faults were healed: " + cluster_.start_error(i));
      continue;
    }
    const auto status = cluster_.node(i)->status();
    if (!status.metadata->alarm.empty()) problems.push_back(name + " raised an alarm: " + status.metadata->alarm);
    if (status.view_differences != 0) problems.push_back(name + " found that its view differs from another member's");
  }
  if (problems.empty() && !cluster_.wait_until_joined(std::chrono::seconds(1))) {
    cluster_.log_status();
    problems.emplace_back("the members do not see each other or the log after all faults were healed");
  }
  return problems;
}

std::vector<std::string> BucketFaultInjector::recover() {
  if (!loss_problems_.empty()) return loss_problems_;
  end_service_faults();
  cluster_.start_all();
  // Slow requests that are under way must end, and the nodes must leave their longest backoff.
  constexpr io::Duration settle = std::chrono::seconds(3);
  world_.run_for(cluster_.end_pauses() + settle);
  auto problems = await_members();
  return problems.empty() ? cluster_.compare_views() : problems;
}

std::vector<std::string> BucketFaultInjector::replace_all(std::size_t count) {
  kill_and_wipe_all();
  for (std::size_t i = 0; i < std::min(count, cluster_.size()); ++i) cluster_.start(i);
  return await_members();
}

}  // namespace hansa::sim
