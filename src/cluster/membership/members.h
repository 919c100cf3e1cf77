// Members implements Membership on this node's view of the catalog. It caches the member list, and reloads it after a
// change to a node record, a liveness record, a watermark or the layout. If the view cannot be read, it returns the
// previous list.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "base/mutex.h"
#include "catalog/catalog.h"
#include "cluster/membership/membership.h"

namespace hansa::cluster {

class Members final : public Membership {
 public:
  // `store` and `catalog` must outlive the returned object.
  static Result<std::unique_ptr<Members>> open(meta::MetadataStore& store, catalog::Catalog& catalog, io::NodeId self);

  const io::NodeId& self() const override { return self_; }
  std::vector<MemberState> members() const override;

 private:
  Members(catalog::Catalog& catalog, io::NodeId self) : catalog_(catalog), self_(std::move(self)) {}
  Result<std::vector<MemberState>> load() const;

  catalog::Catalog& catalog_;
  const io::NodeId self_;
  // Counts the relevant changes in the store.
  mutable std::atomic<std::uint64_t> changes_ = 1;
  mutable Mutex mutex_;
  mutable std::uint64_t loaded_changes_ HANSA_GUARDED_BY(mutex_) = 0;  // The value of changes_ at the last load.
  mutable std::vector<MemberState> members_ HANSA_GUARDED_BY(mutex_);
  // Declared last, so that it is destroyed before the fields that its listener uses.
  std::unique_ptr<meta::Subscription> subscription_;
};

// Returns the state of one member according to `view`.
Result<MemberState> member_state(catalog::Snapshot& view, catalog::Member entry, const catalog::ClusterLayout& layout);

}  // namespace hansa::cluster
