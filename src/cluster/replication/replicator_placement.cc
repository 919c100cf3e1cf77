// The part of Replicator that decides which blobs this node wants.
#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "cluster/replication/replicator.h"

namespace hansa::cluster {

Result<void> Replicator::follow_placement() {
  bool layout_changed = false;
  {
    const MutexLock lock(mutex_);
    layout_changed = std::exchange(layout_changed_, false);
  }
  if (layout_changed) {
    // If this fails, publish() adopts the layout before it claims anything.
    HANSA_TRY(auto view, ports_.catalog.snapshot());
    HANSA_RETURN_IF_ERROR(adopt_placement(view));
  }
  auto full = placement_->is_partial() && ports_.full_members ? ports_.full_members() : std::set<std::string>();
  // Substitutes that are no longer needed are removed when they are due, by is_needed_here().
  if (!std::ranges::includes(full_members_, full)) request_rescan();
  full_members_ = std::move(full);
  return {};
}

Result<void> Replicator::adopt_placement(catalog::Snapshot& view) {
  HANSA_TRY(auto placement, placements_.of(view));
  const auto before = std::exchange(placement_, std::move(placement));
  // Comparing the assignments themselves would miss a layout in between, under which this node may have dropped blobs.
  if (!before || before->layout().assigned_since == placement_->layout().assigned_since) return {};
  ++assignments_;
  missing_.remove_if([this](const oci::Digest& digest) { return !wants(digest); });
  if (!mutant(Mutant::watermark_of_old_layout)) request_rescan();
  return {};
}

bool Replicator::wants(const oci::Digest& digest) const {
  if (placement_->assigns(ports_.node, digest)) return true;
  return !full_members_.empty() && catalog::lists_member(placement_->members_of(digest, full_members_), ports_.node);
}

// A full member keeps the blobs that it has, and its watermark may not show which ones those are.
io::Task<bool> Replicator::is_needed_here(oci::Digest digest) {
  if (placement_->assigns(ports_.node, digest)) co_return true;
  if (!wants(digest)) co_return false;
  const std::vector<std::string> members = placement_->members_of(digest);
  for (const std::string& member : members) {
    if (!full_members_.contains(member)) continue;
    const bool has = co_await ports_.member_has(member, digest);
    if (!has) co_return true;
  }
  co_return false;
}

}  // namespace hansa::cluster
