// EvictedFiles deletes this node's files of evicted copies, without the two ticks and the trash of the sweep.
//
// The sweep waits until the receipts for a file have expired (H1). This class ends them with a commit instead
// (catalog/plan/plan_eviction.h), and spares a file that has got a new receipt since that commit was planned.
//
// Thread safety: delete_all() belongs to one task. The other methods are thread-safe.
#pragma once

#include <functional>
#include <set>
#include <span>
#include <utility>

#include "base/mutex.h"
#include "registry/plane/local_disk.h"

namespace hansa::registry {

class EvictedFiles {
 public:
  struct Dependencies {
    catalog::Catalog& catalog;
    blob::BlobMaintenance& blobs;
    const LocalDisk& plane;
    std::function<bool()> may_sweep;  // As maintenance::MaySweep.
  };
  explicit EvictedFiles(Dependencies deps) : deps_(std::move(deps)) {}

  // Call it for each receipt of the blob store, under the digest's lock.
  void note_receipt(const oci::Digest& digest);
  // Returns false while no file may be deleted: during a backup, or while the metadata is in doubt.
  io::Task<Result<bool>> may_delete();
  // Fails with the errors of a commit and of the disk.
  io::Task<Result<void>> delete_all();

 private:
  bool is_needed(const oci::Digest& digest) const;
  io::Task<Result<void>> delete_batch(std::span<const oci::Digest> digests);

  const Dependencies deps_;
  Mutex mutex_;
  std::set<oci::Digest> doomed_ HANSA_GUARDED_BY(mutex_);  // The current batch, less the files with a new receipt.
};

}  // namespace hansa::registry
