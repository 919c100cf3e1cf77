// UploadCopy writes a multipart upload into the cache, because an image is often pulled right after its push. It gives
// up silently if the cache has no space or fails. Private to this module. One call at a time, from any executor.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "base/resource_budget.h"
#include "bucket/checksums.h"
#include "store/blob/cache/cache.h"

namespace hansa::bucket {

// The copies of all unfinished uploads may take this fraction of the cache, so that they cannot evict all of it.
inline constexpr std::uint64_t upload_copies_divisor = 4;

class UploadCopy {
 public:
  UploadCopy(blob::Cache& cache, ResourceBudget& budget)
      : cache_(cache), file_(cache), space_(std::in_place, budget, "") {}

  io::Task<void> append(ConstBytes data);
  // Adds the copy to the cache. `hasher` has seen the same bytes.
  io::Task<void> install(const ContentHasher& hasher);
  io::Task<void> discard();

 private:
  blob::Cache& cache_;
  blob::Cache::NewFile file_;
  std::optional<ResourceBudget::Reservation> space_;  // Empty once the copy has ended.
  std::uint64_t size_ = 0;
};

}  // namespace hansa::bucket
