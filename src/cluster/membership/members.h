// Members implements Membership on this node's view of the catalog. It caches the member list. After a change to a
// liveness record or a watermark it reads that member again, and after a change to a node record or the layout all of
// them. If the view cannot be read, it returns the previous list.
//
// A member is alive if it has a liveness lease. Lost packets between the voters of etcd can delay a renewal for longer
// than the lease lasts, so a member is also alive while it answers heartbeats and reports that it reads the metadata.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <memory>
#include <set>
#include <string>

#include "base/mutex.h"
#include "catalog/catalog.h"
#include "cluster/membership/membership.h"

namespace hansa::cluster {

class HeartbeatMonitor;

class Members final : public Membership {
 public:
  // `store` and `catalog` must outlive the returned object.
  static Result<std::unique_ptr<Members>> open(meta::MetadataStore& store, catalog::Catalog& catalog, io::NodeId self);

  const io::NodeId& self() const override { return self_; }
  MemberList members() const override;
  bool avoids(const io::NodeId& id) const override { return catalog_.peer_records().avoids(id); }
  // Until then, only leases count. The heartbeats must be serving, and must outlive every later call of members().
  void set_heartbeats(const HeartbeatMonitor& heartbeats) { heartbeats_ = &heartbeats; }

 private:
  Members(catalog::Catalog& catalog, io::NodeId self) : catalog_(catalog), self_(std::move(self)) {}
  // What the cached list lacks.
  struct Outdated {
    bool all = false;
    std::set<std::string> members;
  };
  MemberList members_in_view() const;
  bool is_alive_without_lease(const MemberState& member) const;
  void note(const meta::ChangeSet& set);
  Outdated take_outdated() const;
  Result<MemberList> load_all() const;
  Result<MemberList> load_some(const MemberList& previous, const std::set<std::string>& ids) const;

  catalog::Catalog& catalog_;
  const io::NodeId self_;
  std::atomic<const HeartbeatMonitor*> heartbeats_ = nullptr;
  mutable Mutex mutex_;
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
