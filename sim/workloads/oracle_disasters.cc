// What a cluster cannot prevent and must see: a store of metadata that is older than it was, and a member's double.
#include "sim/workloads/oracle_run.h"

namespace hansa::sim {
namespace {

constexpr io::Duration notice = std::chrono::seconds(10);    // until a member knows that another has its place
constexpr io::Duration patience = std::chrono::seconds(20);  // longer than a start waits for the life before

}  // namespace

void OracleRun::back_up() {
  backup_ = cluster_.etcd().save();
  backed_up_ = reference_;
  cluster_.log(0).info("backup", {{"revision", backup_.state.revision}});
}

// No request is under way.
void OracleRun::set_back() {
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    if (!cluster_.ready(i)) continue;
    const auto view = cluster_.node(i)->metadata().snapshot();
    const auto head = view ? (*view)->get(meta::head_key) : Result<std::unique_ptr<meta::KeyValue>>(nullptr);
    if (head && *head != nullptr && (*head)->mod > backup_.state.revision) misled_.insert(i);
  }
  cluster_.log(0).info("restore", {{"from", cluster_.etcd().state().revision}, {"to", backup_.state.revision}});
  cluster_.etcd().restore(backup_);
  reference_ = backed_up_;
}

// ---- clones -----------------------------------------------------------------------------------------------------

void OracleRun::disturb_clones() {
  if (cluster_.has_clone()) {
    if (disasters_.one_in(4)) cluster_.end_clone();
    return;
  }
  restart_displaced();
  const std::size_t one = disasters_.below(cluster_.size());
  if (cluster_.running(one) && disasters_.one_in(6)) cluster_.start_clone(one);
}

void OracleRun::mend_clones() {
  if (cluster_.has_clone()) cluster_.end_clone();
  world_.run_for(notice);
  restart_displaced();
}

// While a member was dead or cut off, its clone may have taken its place; the operator ends one of the two.
void OracleRun::restart_displaced() {
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    if (!cluster_.ready(i) || cluster_.node(i)->ready()) continue;
    cluster_.kill(i, Loss::nothing);
    misled_.erase(i);
    cluster_.start(i);
  }
}

// It tried all the while, beside the member, which lives and reaches everybody.
void OracleRun::check_clone(std::size_t member) {
  world_.run_for(patience);
  const std::string name = "node-" + std::to_string(member + 1);
  if (cluster_.clone_ready() || !cluster_.node(member)->ready()) {
    violation("a clone took the place of " + name + ", which lives");
  } else if (!cluster_.clone_error().contains("another process runs as")) {
    violation("a clone of " + name + " is not told what is wrong: " + cluster_.clone_error());
  }
}

// ---- in the end -------------------------------------------------------------------------------------------------

void OracleRun::check_members() {
  constexpr io::Duration settle = std::chrono::seconds(10);  // what a feed lost without a sign is found out
  world_.run_for(settle);
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    const auto alarm = cluster_.node(i)->status().metadata->alarm;
    const std::string name = "node-" + std::to_string(i + 1);
    if (misled_.contains(i) && alarm != "rewound") violation(name + " did not notice that etcd was restored");
    if (!restored_ && !alarm.empty()) violation(name + " raised the alarm: " + alarm);
  }
  for (const auto& difference : cluster_.compare_views()) violation(difference);
}

}  // namespace hansa::sim
