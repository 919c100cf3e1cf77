#include "extensions/namespaces/robot_usage.h"

#include <algorithm>
#include <utility>

#include "extensions/accounts/api_keys.h"
#include "extensions/accounts/stored.h"
#include "extensions/namespaces/plans.h"
#include "extensions/namespaces/robot_secrets.h"

namespace hansa::namespaces {
namespace {

// Also drops the times of deleted robots and secrets.
Result<catalog::Plan> plan_robot_uses(const catalog::Planning& planning, const std::string& name,
                                      RobotUses::Times noted) {
  meta::Commit commit = catalog::empty_commit(planning);
  HANSA_TRY(auto stored, catalog::find_for_update<RobotUses>(planning.view, keys::robot_uses(name), commit));
  RobotUses uses = std::move(stored).value_or(RobotUses{});
  RobotUses::Times before = std::exchange(uses.times, {});
  HANSA_TRY(const auto robots, robots_in(planning.view, name));
  bool is_due = false;
  for (const accounts::RobotRecord& robot : robots) {
    std::vector ids{subject_of(robot), use_key(robot.secret_id)};
    for (const accounts::OldRobotSecret& old : robot.old_secrets) ids.push_back(use_key(old.id));
    for (const std::string& id : ids) {
      is_due = is_due || noted[id] - before[id] >= io::milliseconds_in(accounts::last_use_precision);
      if (const std::int64_t used_ms = std::max(before[id], noted[id]); used_ms != 0) uses.times[id] = used_ms;
    }
  }
  if (!is_due) return catalog::Plan{};
  // The comparison keeps the record from outliving a namespace that is removed meanwhile.
  HANSA_RETURN_IF_ERROR(catalog::find_for_update<Namespace>(planning.view, keys::name_space(name), commit));
  catalog::put_record(commit, keys::robot_uses(name), std::move(uses));
  return catalog::plan_of(std::move(commit));
}

}  // namespace

void RobotUsage::note(const auth::Login& robot) {
  const std::string name(auth::namespace_of_robot(robot.identity.user));
  const std::int64_t now_ms = io::unix_ms(catalog_.wall_time());
  const MutexLock lock(mutex_);
  collected_[name][robot.subject] = now_ms;
  collected_[name][use_key(robot.identity.credential)] = now_ms;
}

Result<RobotUses::Times> RobotUsage::last_uses(catalog::Snapshot& view, const std::string& name) const {
  HANSA_TRY(auto stored, catalog::find_record<RobotUses>(view, keys::robot_uses(name)));
  RobotUses::Times times = std::move(stored).value_or(RobotUses{}).times;
  const MutexLock lock(mutex_);
  if (const auto found = collected_.find(name); found != collected_.end()) {
    for (const auto& [id, used_ms] : found->second) times[id] = std::max(times[id], used_ms);
  }
  return times;
}

RobotUsage::ByNamespace RobotUsage::collected() const {
  const MutexLock lock(mutex_);
  return collected_;
}

io::Task<Result<void>> RobotUsage::flush() {
  const ByNamespace all = collected();
  for (const auto& one : all) {
    catalog::Planner planner = [&one](const catalog::Planning& planning) {
      return plan_robot_uses(planning, one.first, one.second);
    };
    const auto stored = co_await catalog_.submit(std::move(planner), catalog::Weight::heavy);
    // A damaged record must not hold up the other namespaces.
    if (!stored && stored.error().code != ErrorCode::corrupt) co_return stored.error();
    const MutexLock lock(mutex_);
    if (collected_[one.first] == one.second) collected_.erase(one.first);
  }
  co_return {};
}

}  // namespace hansa::namespaces
