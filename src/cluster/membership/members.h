// Members implements Membership on this node's view of the catalog. It caches the member list. After a change to a
// liveness record or a watermark it reads that member again, and after a change to a node record or the layout all of
// them. If the view cannot be read, it returns the previous list.
//
// A member is alive if it has a liveness lease. Load can delay the renewal of a lease for longer than the lease lasts,
// so answering heartbeats is enough for lease_renewal_grace, and for as long as a link is full or commits are slow.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/mutex.h"
#include "catalog/catalog.h"
#include "cluster/membership/membership.h"

namespace hansa::cluster {

// The first seconds of a rollout can end a lease before any member has measured a full link or a slow commit. The grace
// is limited, because a member that is cut off from etcd answers heartbeats too.
inline constexpr io::Duration lease_renewal_grace = std::chrono::seconds(10);

class HeartbeatMonitor;

class Members final : public Membership {
 public:
  // `store` and `catalog` must outlive the returned object.
  static Result<std::unique_ptr<Members>> open(meta::MetadataStore& store, catalog::Catalog& catalog, io::NodeId self);

  const io::NodeId& self() const override { return self_; }
  MemberList members() const override;
  bool avoids(const io::NodeId& id) const override { return catalog_.peer_records().avoids(id); }
  // Without heartbeats there is no grace. They must outlive every later call of members().
  void set_heartbeats(const HeartbeatMonitor& heartbeats) { heartbeats_ = &heartbeats; }

 private:
  Members(catalog::Catalog& catalog, io::NodeId self) : catalog_(catalog), self_(std::move(self)) {}
  // What the cached list lacks.
  struct Outdated {
    bool all = false;
    std::set<std::string> members;
  };
  MemberList members_in_view() const;
  void note_lost_leases(const MemberList& fresh) const HANSA_REQUIRES(mutex_);
  bool is_within_grace(const MemberState& member) const;
  void note(const meta::ChangeSet& set);
  Outdated take_outdated() const;
  Result<MemberList> load_all() const;
  Result<MemberList> load_some(const MemberList& previous, const std::set<std::string>& ids) const;

  catalog::Catalog& catalog_;
  const io::NodeId self_;
  std::atomic<const HeartbeatMonitor*> heartbeats_ = nullptr;
  mutable Mutex mutex_;
  mutable std::map<io::NodeId, io::BootTime> lease_lost_at_ HANSA_GUARDED_BY(mutex_);  // As this node has seen it.
  mutable MemberList members_ HANSA_GUARDED_BY(mutex_);
  mutable bool loaded_ HANSA_GUARDED_BY(mutex_) = false;  // The last attempt to read the view succeeded.
  // The store's thread takes this mutex, so it is never held while the view is read.
  mutable Mutex outdated_mutex_;
  mutable Outdated outdated_ HANSA_GUARDED_BY(outdated_mutex_);
  // Declared last, so that it is destroyed before the fields that its listener uses.
  std::unique_ptr<meta::Subscription> subscription_;
};

// Returns the state of one member according to `view`.
Result<MemberState> member_state(catalog::Snapshot& view, catalog::Member entry, const catalog::ClusterLayout& layout);

}  // namespace hansa::cluster
