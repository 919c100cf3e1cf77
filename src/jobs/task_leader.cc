#include "jobs/task_leader.h"

namespace hansa::jobs {
namespace {

constexpr io::Duration lease_ttl = std::chrono::seconds(10);

// task/<name> with the lease, if nobody has it.
catalog::Planner taking(std::string key, meta::LeaseId lease) {
  return [key = std::move(key), lease](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(const auto present, planning.view.mod_of(key));
    if (present != 0) return make_error(ErrorCode::exists, "another node leads " + key);
    meta::Commit commit{.operation = planning.operation, .compares = {}, .puts = {}, .deletes = {}};
    commit.compares.push_back({.key = key, .equals = 0});
    commit.puts.push_back({.key = key, .value = catalog::encode_operation_id(planning.operation), .lease = lease});
    return catalog::Plan{.commit = std::move(commit), .supply = std::nullopt};
  };
}

}  // namespace

bool TaskLeader::shows() const {
  auto view = catalog_.snapshot();
  if (!view) return true;  // nobody knows
  const auto record = view->get(key_);
  return !record || (*record != nullptr && (*record)->create == held_->create);
}

io::Task<Result<std::optional<catalog::TaskHold>>> TaskLeader::hold() {
  if (held_ && lease_->alive()) {
    if (shows()) co_return held_;
    // Or the view was behind. A store that was restored may lack the record though its lease lives.
    HANSA_CO_CHECK(co_await catalog_.barrier());
    if (shows()) co_return held_;
  }
  release();
  HANSA_CO_TRY(lease_, co_await store_.lease(lease_ttl));
  auto taken = co_await catalog_.submit(taking(key_, lease_->id()));
  if (!taken) {
    lease_.reset();
    // Without its lease nothing comes of one whose outcome is unknown.
    const bool other = taken.error().code == ErrorCode::exists || taken.error().code == ErrorCode::ambiguous;
    if (other) co_return std::optional<catalog::TaskHold>{};
    co_return taken.error();
  }
  HANSA_CO_TRY(auto view, catalog_.snapshot());
  HANSA_CO_TRY(const auto record, view.get(key_));
  // A view that lags does not show it yet: then it was created by the commit itself.
  const bool shown = record != nullptr && catalog::written_by(record->value, taken->operation);
  held_ = catalog::TaskHold{.key = key_, .create = shown ? record->create : taken->revision};
  co_return held_;
}

void TaskLeader::release() {
  held_.reset();
  lease_.reset();
}

}  // namespace hansa::jobs
