// SimMetaStore is an in-memory MetadataStore that several simulated nodes can share. It keeps an ordered map with its
// full history and can inject the faults of a distributed store. It has its own executor, so every call takes virtual
// time and the seed determines how the calls of different nodes interleave.
//
//   SimMetaStore store(world, "etcd");
//   store.next_commit(Fate::unknown_applied);        // applies to the next commit from any node
//   store.set_faults({.unknown_lost = 50});          // random faults, in thousandths
//   store.set_available(false);                      // every call fails with unavailable
//   store.compact(revision);                         // follow() from an earlier revision fails with range
//   store.expire(lease);                             // deletes the lease's keys although its owner is running
//
// The content survives node crashes. The store must outlive its snapshots, leases and subscriptions.
//
// Thread safety: use it only from the world's thread.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/scope.h"
#include "sim/ports/world.h"
#include "store/meta/store.h"

namespace hansa::sim {

// The outcome of a commit. For the unknown_* values, the caller gets CommitStatus::unknown.
enum class Fate : std::uint8_t {
  normal,
  unavailable,      // Rejected with an error, without effect.
  unknown_lost,     // Never applied.
  unknown_applied,  // Applied immediately if its comparisons hold.
  unknown_late,     // Evaluated later, against the state at that time.
};

struct MetaFaults {
  // Probabilities in thousandths, per commit or (for the last two) per change set and follower.
  unsigned unavailable = 0;
  unsigned unknown_lost = 0;
  unsigned unknown_applied = 0;
  unsigned unknown_late = 0;
  unsigned lost_change = 0;      // The follower misses the change set and sees a gap in `head`.
  unsigned repeated_change = 0;  // The follower receives the change set twice.
  io::Duration min_delay = std::chrono::microseconds(100);  // Per direction.
  io::Duration max_delay = std::chrono::milliseconds(3);
  io::Duration max_late = std::chrono::seconds(30);  // For unknown_late.
};

class SimMetaStore final : public meta::MetadataStore {
 public:
  SimMetaStore(World& world, std::string_view name);
  ~SimMetaStore() override;

  void set_faults(MetaFaults faults) { faults_ = faults; }
  void next_commit(Fate fate) { fates_.push_back(fate); }
  void set_available(bool available) { available_ = available; }
  void compact(meta::Revision revision);
  void expire(meta::LeaseId lease);
  meta::Revision revision() const { return revision_; }

  Result<std::unique_ptr<meta::Snapshot>> snapshot() override;
  io::Task<Result<meta::BarrierResult>> barrier() override;
  io::Task<Result<meta::CommitOutcome>> commit(meta::Commit commit) override;
  Result<std::unique_ptr<meta::Subscription>> follow(meta::Revision from,
                                                     std::function<void(const meta::ChangeSet&)> listener) override;
  io::Task<Result<std::unique_ptr<meta::Lease>>> lease(io::Duration ttl) override;

 private:
  class View;
  class HeldLease;
  class FeedSubscription;
  struct Entry {  // One version of a key, valid from revision `mod`.
    meta::KeyValue record;
    bool deleted = false;
    meta::LeaseId lease = 0;
  };
  using Versions = std::vector<Entry>;
  struct Follower {
    std::function<void(const meta::ChangeSet&)> listener;
    io::Duration last_due{};  // Keeps change sets in order.
  };

  io::Duration delay();
  Fate draw_fate();
  const Entry* newest(const std::string& key) const;
  bool holds(const meta::Compare& compare) const;
  Result<meta::CommitOutcome> apply(const meta::Commit& commit);
  meta::CommitOutcome write(const meta::Commit& commit);
  meta::Change put(const meta::Put& put, meta::Revision at);
  void publish(meta::ChangeSet changes);
  void deliver(std::uint64_t id, const meta::ChangeSet& changes);
  void send(std::uint64_t id, const meta::ChangeSet& changes);
  Result<meta::CommitOutcome> apply_fate(Fate fate, const meta::Commit& commit);
  void end_lease_after(meta::LeaseId lease, io::Duration ttl);

  World& world_;
  SimExecutor executor_;
  SimRandom random_;
  MetaFaults faults_;
  std::deque<Fate> fates_;
  bool available_ = true;
  std::map<std::string, Versions, std::less<>> keys_;
  meta::Revision revision_ = 0;
  std::deque<meta::ChangeSet> history_;
  meta::Revision compacted_ = 0;
  std::map<std::uint64_t, Follower> followers_;
  std::uint64_t last_follower_ = 0;
  std::set<meta::LeaseId> leases_;
  meta::LeaseId last_lease_ = 0;
};

}  // namespace hansa::sim
