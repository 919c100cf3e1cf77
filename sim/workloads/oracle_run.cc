#include "sim/workloads/oracle_run.h"

#include "base/io/wait.h"
#include "sim/workloads/fault_loop.h"

namespace hansa::sim {

OracleRun::OracleRun(World& world, SimCluster& cluster, OracleOptions options)
    : OracleClient(world, cluster, options.operations),
      cluster_(cluster),
      options_(options),
      faults_(world.random("faults")),
      disasters_(world.random("disasters")),
      restored_(disasters_.one_in(2) && options.restores),
      cloned_(disasters_.one_in(2) && options.clones),
      backup_at_(disasters_.below(options.operations)),
      restore_at_(backup_at_ + 1 + disasters_.below(disasters_.one_in(2) ? 3 : options.operations - backup_at_)) {}

io::Task<void> OracleRun::before_operation(std::size_t number) {
  if (restored_ && number == backup_at_) back_up();
  if (!restored_ || number != restore_at_) co_return;
  restore_etcd();
  // A real restore takes longer than a lease lasts, and until then its reader may answer from the lost history.
  const io::Duration lease = cluster_.read_leases().settings.span;
  if (lease > io::Duration::zero()) static_cast<void>((co_await io::sleep_for(lease + lease / 10)).has_value());
}

// A member may be unable to obtain the bytes (ADR 6).
bool OracleRun::may_ask_for_upload(std::size_t member, const oci::Digest& digest) {
  return (options_.partitions || options_.crashes) && !cluster_.has_file(member, digest);
}

void OracleRun::inject_faults() {
  if (faults_.one_in(2)) cluster_.heal();
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    if (!cluster_.running(i) && faults_.one_in(2)) cluster_.start(i);
  }
  if (cloned_) inject_clone_faults();
  const std::size_t one = faults_.below(cluster_.size());
  const std::size_t other = faults_.below(cluster_.size());
  if (options_.crashes && faults_.one_in(5) && cluster_.running(one)) {
    ++crashes_;
    cluster_.kill(one, faults_.one_in(2) ? Loss::unsynced : Loss::nothing);
    saw_lost_writes_.erase(one);
  }
  if (options_.partitions && faults_.one_in(5) && one != other) cluster_.cut(one, other);
  if (options_.partitions && faults_.one_in(8)) cluster_.cut_from_etcd(other);
  if (options_.crashes) inject_pauses();
  if (!options_.etcd_faults) return;
  if (faults_.one_in(3)) cluster_.etcd().set_faults(draw_etcd_faults(faults_));
  if (faults_.one_in(12)) {
    cluster_.etcd().compact(cluster_.etcd().state().revision);
    saw_lost_writes_.clear();  // After a compaction, a member cannot tell lost writes from compacted history.
  }
  if (faults_.one_in(12)) cluster_.etcd().break_watches();
  if (faults_.one_in(20)) cluster_.etcd().set_available(false);
}

void OracleRun::inject_pauses() {
  constexpr io::Duration longest_pause = std::chrono::seconds(3);  // Longer than any read lease.
  const std::size_t chosen = pauses_.below(cluster_.size());
  inject_process_faults(cluster_.executor(chosen), cluster_.clock(chosen), pauses_, longest_pause);
  if (pauses_.one_in(4)) cluster_.clock(chosen).set_drift(draw_drift(pauses_, cluster_.max_drift()));
}

void OracleRun::heal_all() {
  cluster_.etcd().set_faults({});
  cluster_.heal();
  cluster_.start_all();
  world_.run_for(cluster_.end_pauses());
  if (cloned_) remove_clones();
}

void OracleRun::run_all() {
  constexpr io::Duration join_timeout = std::chrono::minutes(3);
  cluster_.start_all();
  if (!cluster_.wait_until_joined(join_timeout)) {
    violation("the cluster did not form before any fault was injected");
    return;
  }
  {
    io::TaskScope scope(executor_);
    scope.spawn("client", work());
    run_with_faults(world_, scope, faults_, [this] { inject_faults(); });
  }
  heal_all();
  if (!cluster_.wait_until_joined(join_timeout)) {
    cluster_.log_status();
    violation("the cluster did not recover after all faults were healed");
    return;
  }
  const std::size_t one = disasters_.below(cluster_.size());
  if (cloned_) cluster_.start_clone(one);
  run(world_, executor_, compare_all());
  if (cloned_) check_clone(one);
  check_members();
}

}  // namespace hansa::sim
