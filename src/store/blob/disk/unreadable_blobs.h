// The blobs whose files have had read errors, or were removed while they were open. The store reports them as absent,
// so that a client or a peer sends them again. Private to this directory.
//
// Thread safety: all methods are thread-safe, and take no lock but their own.
#pragma once

#include <set>

#include "base/mutex.h"
#include "base/oci/digest.h"

namespace hansa::blob::disk {

inline constexpr std::size_t max_unreadable = 100'000;  // Bounds memory use if the whole disk fails.

class UnreadableBlobs {
 public:
  // Returns false if the blob was already recorded.
  bool add(const oci::Digest& digest) {
    const MutexLock guard(mutex_);
    if (!digests_.insert(digest).second) return false;
    // Another blob is forgotten in its place. Its next read fails, and records and reports it again.
    if (digests_.size() > max_unreadable) {
      const auto next = digests_.upper_bound(digest);
      digests_.erase(next != digests_.end() ? next : digests_.begin());
    }
    return true;
  }
  void erase(const oci::Digest& digest) {
    const MutexLock guard(mutex_);
    digests_.erase(digest);
  }
  bool contains(const oci::Digest& digest) const {
    const MutexLock guard(mutex_);
    return digests_.contains(digest);
  }

 private:
  mutable Mutex mutex_;
  std::set<oci::Digest> digests_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::blob::disk
