// RecentReceipts remembers the tick of each blob's latest receipt, because the sweep must spare the blob for two ticks
// (H1). A restore or a new member stores millions of blobs in that time. Beyond a limit, blobs therefore share a fixed
// number of slots. A shared slot can only delay the removal of a file.
//
// Thread safety: not thread-safe.
#pragma once

#include <algorithm>
#include <map>
#include <vector>

#include "store/blob/store.h"

namespace hansa::blob::disk {

inline constexpr std::size_t max_exact_receipts = 100'000;

class RecentReceipts {
 public:
  explicit RecentReceipts(std::size_t limit = max_exact_receipts) : limit_(limit) {}

  void note(const oci::Digest& digest, TickNumber tick) {
    if (exact_.size() < limit_ || exact_.contains(digest)) {
      exact_[digest] = tick;
      return;
    }
    shared_.resize(limit_ * slots_per_exact_receipt);
    slot_of(digest) = std::max(slot_of(digest), tick);
  }

  // Returns a tick that is not before the blob's latest receipt, or 0 if it has none. A tick after `now` becomes `now`
  // from here on, because the clock goes backwards when the metadata is restored from a backup.
  // REQUIRES: `now` was read after the last note() of any blob. An older value would make that receipt look older.
  TickNumber latest(const oci::Digest& digest, TickNumber now) {
    const auto lowered = [now](TickNumber& tick) { return tick = std::min(tick, now); };
    const auto found = exact_.find(digest);
    return std::max(found == exact_.end() ? 0 : lowered(found->second), shared_.empty() ? 0 : lowered(slot_of(digest)));
  }

  // Frees the memory of receipts that no longer delay a sweep.
  void prune(TickNumber now) {
    const auto is_old = [now](TickNumber tick) { return tick + 2 < now; };
    std::erase_if(exact_, [&is_old](const auto& entry) { return is_old(entry.second); });
    if (std::ranges::all_of(shared_, is_old)) shared_ = std::vector<TickNumber>();
  }

  std::size_t stored_ticks() const { return exact_.size() + shared_.size(); }

 private:
  static constexpr std::size_t slots_per_exact_receipt = 20;

  TickNumber& slot_of(const oci::Digest& digest) { return shared_[std::hash<oci::Digest>{}(digest) % shared_.size()]; }

  const std::size_t limit_;
  std::map<oci::Digest, TickNumber> exact_;
  std::vector<TickNumber> shared_;
};

}  // namespace hansa::blob::disk
