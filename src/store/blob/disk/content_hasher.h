// ContentHasher computes the digest and the chunk checksums (sidecar.h) of a blob in one pass. Not thread-safe.
#pragma once

#include <cstdint>

#include "base/io/task.h"
#include "base/oci/digest.h"
#include "base/result.h"
#include "store/blob/disk/sidecar.h"

namespace hansa::blob::disk {

class ContentHasher {
 public:
  explicit ContentHasher(oci::Algorithm algorithm) : hasher_(algorithm) {}
  void update_now(ConstBytes data);
  // Runs update_now() on a pool, unless `data` is short. Completes even if the task is cancelled.
  io::Task<void> update(ConstBytes data);

  oci::Algorithm algorithm() const { return hasher_.algorithm(); }
  std::uint64_t size() const { return size_; }
  oci::Digest digest() const { return hasher_.digest(); }
  ChunkSums sums() const { return summer_.sums(); }
  // Fails with invalid(digest) unless the content so far has this digest.
  Result<void> check(const oci::Digest& expected) const;

 private:
  oci::Hasher hasher_;
  ChunkSummer summer_;
  std::uint64_t size_ = 0;
};

}  // namespace hansa::blob::disk
