// Faults that a cluster cannot prevent but must detect: a restore of etcd from a backup, and a clone of a member.
#include "sim/workloads/oracle_run.h"

namespace hansa::sim {
namespace {

// Until a member detects that a clone has replaced it.
constexpr io::Duration displacement_timeout = std::chrono::seconds(10);
// Longer than a starting node waits for its previous run's lease.
constexpr io::Duration clone_start_timeout = std::chrono::seconds(20);

}  // namespace

void OracleRun::back_up() {
  backup_ = cluster_.etcd().save();
  backed_up_ = reference_;
  cluster_.log(0).info("saved a backup of etcd", {{"revision", backup_.state.revision}});
}

// Restores etcd and the reference registry. REQUIRES: no request is running.
void OracleRun::restore_etcd() {
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    if (!cluster_.ready(i)) continue;
    const auto view = cluster_.node(i)->metadata().snapshot();
    const auto head = view ? (*view)->get(meta::head_key) : Result<std::unique_ptr<meta::KeyValue>>(nullptr);
    if (head && *head != nullptr && (*head)->mod > backup_.state.revision) saw_lost_writes_.insert(i);
  }
  cluster_.log(0).info("restoring etcd", {{"from", cluster_.etcd().state().revision}, {"to", backup_.state.revision}});
  cluster_.etcd().restore(backup_);
  reference_ = backed_up_;
}

// ---- clones -----------------------------------------------------------------------------------------------------

void OracleRun::inject_clone_faults() {
  if (cluster_.has_clone()) {
    if (disasters_.one_in(4)) cluster_.end_clone();
    return;
  }
  restart_displaced();
  const std::size_t one = disasters_.below(cluster_.size());
  if (cluster_.running(one) && disasters_.one_in(6)) cluster_.start_clone(one);
}

void OracleRun::remove_clones() {
  if (cluster_.has_clone()) cluster_.end_clone();
  world_.run_for(displacement_timeout);
  restart_displaced();
}

// A clone may have replaced a member that was down or cut off. The operator then stops the clone and restarts the
// member.
void OracleRun::restart_displaced() {
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    if (!cluster_.ready(i) || cluster_.node(i)->ready()) continue;
    cluster_.kill(i, Loss::nothing);
    saw_lost_writes_.erase(i);
    cluster_.start(i);
  }
}

// Checks that a clone cannot start while the original member is running and connected.
void OracleRun::check_clone(std::size_t member) {
  world_.run_for(clone_start_timeout);
  const std::string name = "node-" + std::to_string(member + 1);
  if (cluster_.clone_ready() || !cluster_.node(member)->ready()) {
    violation("a clone took over the identity of " + name + ", which is still running");
  } else if (!cluster_.clone_error().contains("is still held")) {
    violation("a clone of " + name + " failed to start with an unexpected error: " + cluster_.clone_error());
  }
}

// ---- final checks -----------------------------------------------------------------------------------------------

void OracleRun::check_members() {
  constexpr io::Duration settle = std::chrono::seconds(10);  // Lets members detect silently lost watch events.
  world_.run_for(settle);
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    const auto alarm = cluster_.node(i)->status().metadata->alarm;
    const std::string name = "node-" + std::to_string(i + 1);
    if (saw_lost_writes_.contains(i) && alarm != "rewound") violation(name + " did not notice that etcd was restored");
    if (!restored_ && !alarm.empty()) violation(name + " raised an unexpected alarm: " + alarm);
  }
  for (const auto& difference : cluster_.compare_views()) violation(difference);
}

}  // namespace hansa::sim
