#include "catalog/running_pushes.h"

#include <utility>

namespace hansa::catalog {

void RunningPushes::note_arrival(const oci::RepositoryName& name) {
  const TickNumber tick = catalog_.newest_tick();
  {
    const MutexLock lock(mutex_);
    const auto known = noted_.find(name);
    if (known != noted_.end() && known->second.tick == tick) return;  // All revisions of one tick have the same age.
  }
  const auto revision = catalog_.revision();
  if (!revision) return;  // The next bytes try again.
  const MutexLock lock(mutex_);
  noted_[name] = {tick, *revision};
}

Result<Plan> RunningPushes::plan_arrivals(const Planning& planning, const Arrivals& arrivals) {
  meta::Commit commit = empty_commit(planning);
  for (const auto& [name, arrival] : arrivals) {
    HANSA_TRY(const bool exists, has_record(planning.view, keys::delete_guard(name)));
    if (!exists) continue;  // There is nothing to keep yet.
    HANSA_TRY(auto stored, find_or_default<RunningPushRecord>(planning.view, keys::running_push(name)));
    HANSA_TRY(const std::uint64_t stored_age, planning.view.age(stored.record.last_arrival));
    HANSA_TRY(const std::uint64_t age, planning.view.age(arrival.revision));
    if (stored.mod != 0 && stored_age <= age) continue;  // Another node has recorded this tick.
    stored.record.last_arrival = arrival.revision;
    replace_record(commit, keys::running_push(name), stored.mod, stored.record);
  }
  Plan plan = plan_of(std::move(commit));
  plan.repeatable = true;
  return plan;
}

io::Task<Result<void>> RunningPushes::commit() {
  Arrivals due;
  {
    const MutexLock lock(mutex_);
    due.swap(noted_);
  }
  while (!due.empty()) {
    Arrivals batch;
    while (!due.empty() && batch.size() < max_arrivals_per_commit) batch.insert(due.extract(due.begin()));
    Planner planner = [&batch](const Planning& planning) { return plan_arrivals(planning, batch); };
    const auto done = co_await catalog_.submit(std::move(planner), Weight::heavy);
    if (done) continue;
    const MutexLock lock(mutex_);
    noted_.merge(batch);
    noted_.merge(due);
    co_return done.error();
  }
  co_return {};
}

}  // namespace hansa::catalog
