// ChangedDigests collects the digests that a periodic job must look at again, so that the job need not look at all.
//
// The memory is bounded: beyond the limit, the set forgets its digests and reports that any digest may have changed. A
// new set is in that state too, because it knows nothing about earlier processes. So a set that no job reads stays
// empty.
//
// Thread safety: all methods may be called concurrently.
#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <span>
#include <utility>

#include "base/mutex.h"
#include "base/oci/digest.h"

namespace hansa::oci {

inline constexpr std::size_t max_changed_digests = 30'000;  // About 3 MiB.

class ChangedDigests {
 public:
  using Taken = std::optional<std::set<Digest>>;  // nullopt means that any digest may have changed.

  void add(const Digest& digest) { add({&digest, 1}); }
  void add(std::span<const Digest> digests) {
    const MutexLock guard(mutex_);
    if (digests_) digests_->insert(digests.begin(), digests.end());
    if (digests_ && digests_->size() > max_changed_digests) digests_.reset();
  }
  // States that any digest may have changed.
  void add_all() {
    const MutexLock guard(mutex_);
    digests_.reset();
  }
  // Returns what was added since the previous call.
  Taken take() {
    const MutexLock guard(mutex_);
    return std::exchange(digests_, std::set<Digest>());
  }

 private:
  Mutex mutex_;
  Taken digests_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::oci
