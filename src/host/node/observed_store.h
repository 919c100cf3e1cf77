// ObservedStore stands between the catalog and a remote metadata store. It counts the outcomes of barriers and commits
// for the health checks, and it keeps a short interruption from looking like an outage.
//
// A failed barrier lets reads fall back to the possibly stale view (P6). After a pause of this process, barriers fail
// only because their deadlines have passed. So barrier() repeats its attempts until they have failed for outage_after
// of the node's own running time. From then on it fails at the first attempt, until one succeeds.
//
// Thread safety: as for MetadataStore. The constructor's arguments must outlive this object.
#pragma once

#include <atomic>
#include <optional>

#include "base/io/clock.h"
#include "base/io/outcome_counter.h"
#include "base/mutex.h"
#include "store/meta/replica/replicated_store.h"

namespace hansa::node {

inline constexpr io::Duration outage_after = std::chrono::seconds(3);
// The time between two failed attempts counts as running time only up to this limit.
inline constexpr io::Duration max_counted_gap = std::chrono::milliseconds(1500);

class ObservedStore final : public meta::MetadataStore, public meta::InheritedView {
 public:
  ObservedStore(meta::ReplicatedStore& store, io::Clock& clock, std::optional<io::BootTime> inherited_barrier)
      : store_(store), clock_(clock), inherited_barrier_(inherited_barrier) {}

  std::optional<io::BootTime> inherited_barrier() const override { return inherited_barrier_; }
  io::Task<Result<meta::BarrierResult>> barrier() override;
  io::Task<Result<meta::CommitOutcome>> commit(meta::Commit commit) override;
  Result<std::unique_ptr<meta::Snapshot>> snapshot() override { return store_.snapshot(); }
  Result<std::unique_ptr<meta::Subscription>> follow(meta::Revision from,
                                                     std::function<void(const meta::ChangeSet&)> listener) override {
    return store_.follow(from, std::move(listener));
  }
  io::Task<Result<std::unique_ptr<meta::Lease>>> lease(io::Duration ttl) override { return store_.lease(ttl); }
  io::Duration stretched(io::Duration base) const override { return store_.stretched(base); }

  // Makes one attempt at a barrier. It counts towards an outage, so that the first request in one need not wait.
  io::Task<Result<void>> probe_barrier();
  // While `held` is true, commits fail at once, because the node has not registered yet. The error is
  // ErrorCode::out_of_space after set_disk_full(true) or if the store is full, and otherwise ErrorCode::unavailable.
  void hold_commits(bool held) { held_ = held; }
  void set_disk_full(bool full) { disk_full_ = full; }
  io::Outcomes barriers() const { return barriers_.totals(); }
  io::Outcomes commits() const { return commits_.totals(); }

 private:
  // Records an attempt, and returns true if it should be repeated.
  bool note_attempt(const Result<meta::BarrierResult>& result);

  meta::ReplicatedStore& store_;
  io::Clock& clock_;
  const std::optional<io::BootTime> inherited_barrier_;
  io::OutcomeCounter barriers_;
  io::OutcomeCounter commits_;
  std::atomic<bool> held_ = false;
  std::atomic<bool> disk_full_ = false;  // Commits are held because the disk has refused the registration.
  std::atomic<bool> failing_ = false;    // Saves the lock while barriers succeed.
  Mutex mutex_;
  io::MonotonicTime last_failure_ HANSA_GUARDED_BY(mutex_);
  io::Duration failed_for_ HANSA_GUARDED_BY(mutex_){};
};

}  // namespace hansa::node
