#include "catalog/running_pushes.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "catalog/query/reachability.h"

namespace hansa::catalog {
namespace {

// Returns the revision from which `item` counts as a possible part of a push, or 0 if it is none.
Result<Revision> possible_part_since(Snapshot& view, const oci::RepositoryName& name, const SweepItem& item) {
  // A record that cannot be read must remain removable.
  Revision written = 0;
  if (item.kind == SweepKind::tombstone) {
    const auto gone = view.tombstone(name, item.digest).value_or(std::nullopt);
    const bool collected = gone && gone->record.swept && gone->record.state == TombstoneState::recent;
    return collected && gone->record.manifest.upstream.empty() ? gone->mod : Revision{0};
  }
  if (item.kind == SweepKind::link) {
    const auto link = view.link(name, item.digest).value_or(std::nullopt);
    if (link && !link->record.gone && link->record.upstream.empty()) written = link->mod;
  } else if (item.kind == SweepKind::manifest) {
    const auto manifest = view.manifest_record(name, item.digest).value_or(std::nullopt);
    if (manifest && manifest->record.upstream.empty()) written = manifest->mod;
  }
  if (written == 0) return written;
  HANSA_TRY(const Revision released, Reachability(view).last_release(name, item.digest));
  return written > released ? written : Revision{0};
}

}  // namespace

Result<bool> running_push_may_need(Snapshot& view, const oci::RepositoryName& name, const SweepItem& item,
                                   const SweepRules& rules) {
  HANSA_TRY(const auto push, find_record<RunningPushRecord>(view, keys::running_push(name)));
  if (!push || mutant(Mutant::running_push_ages)) return false;
  SweepAge pause = rules.age;
  if (item.kind == SweepKind::manifest) pause.measured_ms = std::min(pause.measured_ms, rules.manifest_age.measured_ms);
  HANSA_TRY(const bool has_ended, view.is_aged(push->last_arrival, pause));
  if (has_ended) return false;
  HANSA_TRY(const Revision since, possible_part_since(view, name, item));
  if (since == 0) return false;
  HANSA_TRY(const std::int64_t age_ms, view.measured_age(since));
  return age_ms < max_push_graces * rules.age.measured_ms;
}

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
