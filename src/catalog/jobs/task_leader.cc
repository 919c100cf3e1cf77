#include "catalog/jobs/task_leader.h"

#include "base/io/wait.h"

namespace hansa::jobs {
namespace {

constexpr io::Duration lease_ttl = std::chrono::seconds(10);
constexpr int slow_store_factor = 5;  // Deadlines stretch this much when a commit takes a second.

// Returns a planner that creates task/<name> with the lease, unless the record exists.
catalog::Planner plan_acquire(std::string key, meta::LeaseId lease) {
  return [key = std::move(key), lease](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(const auto present, planning.view.mod_of(key));
    if (present != 0) return make_error(ErrorCode::exists, "another node leads " + key);
    return catalog::plan_replace(planning, key, 0, catalog::Marker{}, lease);
  };
}

}  // namespace

bool TaskLeader::view_confirms_hold() const {
  // If the view cannot be read, this node assumes that the record is unchanged.
  const auto record = catalog_.read(&catalog::Snapshot::get, key_);
  return !record || (*record != nullptr && (*record)->create == held_->create);
}

io::Task<Result<std::optional<catalog::TaskLeadership>>> TaskLeader::hold() {
  if (held_ && lease_->alive()) {
    if (view_confirms_hold()) co_return held_;
    // The view may be behind, so check again after a barrier. A restored store may lack the record even though the
    // lease is alive.
    HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
    if (view_confirms_hold()) co_return held_;
  }
  release();
  // Each lease costs a slow store several fsyncs, so the view alone decides there that the task is taken.
  const bool is_slow = catalog_.stretched(lease_ttl) >= slow_store_factor * lease_ttl;
  if (is_slow && is_taken()) {
    co_return std::optional<catalog::TaskLeadership>{};
  }
  // This object keeps the lease only together with the leadership. Every other return ends the lease, and with it a
  // record that may have been committed. Otherwise the task would stay taken although no node leads it.
  HANSA_CO_TRY(auto lease, co_await catalog_.lease(lease_ttl));
  auto acquired = co_await catalog_.submit(plan_acquire(key_, lease->id()));
  if (!acquired) {
    const bool not_leader = acquired.error().code == ErrorCode::exists || acquired.error().code == ErrorCode::ambiguous;
    if (not_leader) co_return std::optional<catalog::TaskLeadership>{};
    co_return acquired.error();
  }
  HANSA_CO_TRY(const auto record, catalog_.read(&catalog::Snapshot::get, key_));
  // If the view lags and does not show the record yet, its create revision is that of the commit.
  const bool visible = record != nullptr && catalog::written_by(record->value, acquired->operation);
  lease_ = std::move(lease);
  held_ = catalog::TaskLeadership{.key = key_, .create = visible ? record->create : acquired->revision};
  co_return held_;
}

io::Task<Result<std::optional<catalog::TaskLeadership>>> TaskLeader::hold_unless_slow() {
  if (!catalog_.peer_records().is_self_slow()) co_return co_await hold();
  release();
  co_return std::optional<catalog::TaskLeadership>{};
}

bool TaskLeader::is_taken() const {
  return !held_ && catalog_.read(&catalog::Snapshot::mod_of, key_).value_or(0) != 0;
}

void TaskLeader::release() {
  held_.reset();
  lease_.reset();
}

io::Task<Result<void>> wait_if_slow(catalog::Catalog& catalog) {
  constexpr io::Duration head_start = std::chrono::seconds(30);
  if (!catalog.peer_records().is_self_slow()) co_return {};
  co_return co_await io::sleep_for(head_start);
}

}  // namespace hansa::jobs
