// The course of a ClusterPushPull run. Faults are in cluster_faults.cc and final checks in cluster_checks.cc.
#include "sim/workloads/cluster_push_pull.h"

#include <algorithm>

#include "sim/workloads/busy_writers.h"
#include "sim/workloads/fault_loop.h"

namespace hansa::sim {

ClusterPushPull::ClusterPushPull(World& world, SimCluster& cluster, io::Duration grace, ClusterPushPullOptions options)
    : ClusterClients(world, cluster, grace, options.clients, options.operations),
      cluster_(cluster),
      options_(options),
      member_random_(world.random("members")),
      churn_random_(world.random("machines")),
      disk_random_(world.random("disks")),
      network_random_(world.random("wires")),
      etcd_random_(world.random("etcd warts")),  // Stored name.
      process_random_(world.random("processes")),
      message_random_(world.random("messages")),
      link_random_(world.random("rollouts")),
      churn_(options_.churn && churn_random_.one_in(2) ? static_cast<Churn>(churn_random_.between(1, 5))
                                                       : Churn::none) {
  cuts_off_readers_ = options_.partitions;
}

void ClusterPushPull::check_durable(Client& client, const oci::Digest& digest, io::Duration began, bool was_short) {
  if (churn_ == Churn::joining && cluster_.size() == 2) return;  // There is only one member until the other joins.
  // A lost disk may have held a replica of this push. In a cluster of two, only one member may be left.
  const bool lost_some = losses_ > 0 && churn_ != Churn::drained;
  if (world_.now() - began >= grace_ || (lost_some && (loss_at_ >= began || cluster_.size() == 2))) return;
  if (lost_some && was_short) return;
  const std::size_t copies = cluster_.replica_count(digest);
  if (copies >= std::min(cluster_.size(), catalog::durable_copies)) return;
  violation("P1 violated: client " + std::to_string(client.number) + ": an acknowledged push has only " +
            std::to_string(copies) + " replicas: " + digest.text());
}

void ClusterPushPull::run_all() {
  constexpr io::Duration join_timeout = std::chrono::minutes(1);
  SimRandom slowness = world_.random("slow members");
  const bool has_slow_member = slowness.one_in(4);
  if (has_slow_member || options_.full_links) cluster_.measure_speed();
  if (options_.full_links) cluster_.steer_load();
  if (churn_ == Churn::joining && cluster_.size() > 1) churned_ = churn_random_.below(cluster_.size());
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    if (!is_absent(i)) cluster_.start(i);
  }
  if (!cluster_.wait_until_joined(join_timeout)) {
    violation("the cluster did not form before any fault was injected");
    return;
  }
  run(world_, executor_, history_.prepare());
  run(world_, executor_, begin_with_leases(clients_.back()));
  if (has_slow_member) slow_down_one_member(slowness);
  {
    io::TaskScope scope(executor_);
    io::TaskScope operating(executor_);
    operating.spawn("operator", operate(clients_.back()));
    for (std::size_t i = 0; i < options_.clients; ++i) scope.spawn("client", client_loop(clients_[i]));
    scope.spawn("history", history_.run());
    if (options_.full_links) scope.spawn("rollouts", run_rollouts());
    if (has_only_full_links()) operating.spawn("watch liveness", watch_liveness());
    const auto report = [this](const std::string& what) { violation(what); };
    if (cluster_.is_busy()) scope.spawn("busy", run_busy_writers(world_, cluster_, grace_, report));
    SimRandom compactions = world_.random("early compactions");
    run_with_faults(world_, scope, random_, [&] {
      inject_faults();
      const bool compacts = cluster_.is_busy() && options_.etcd_faults && compactions.one_in(4);
      if (compacts) cluster_.etcd().compact(cluster_.etcd().state().revision);
    });
    heal_all();
    wait_until_drained();
    working_ = false;
    run(world_, executor_, operating.join());
  }
  if (wait_for_recovery()) check_all();
}

}  // namespace hansa::sim
