// The BlobSweeper of a node's own disk. See "Sweeping files" in docs/design/garbage-collection.md.
//
// A file can be garbage only if it is new or has lost a reference, so a sweep examines just those files. It lists all
// files in the first cycle of the process, once a day, and whenever it may have missed a change (ADR 111).
#pragma once

#include <atomic>
#include <span>
#include <utility>
#include <vector>

#include "base/log.h"
#include "catalog/catalog.h"
#include "registry/maintenance/gc/blob_sweeper.h"
#include "store/blob/store.h"

namespace hansa::maintenance {

class DiskSweeper final : public BlobSweeper {
 public:
  struct Dependencies {
    catalog::Catalog& catalog;
    blob::BlobMaintenance& blobs;
    Logger& log;
    MaySweep may_sweep;  // If null, sweeping is always allowed.
  };
  explicit DiskSweeper(Dependencies deps) : deps_(std::move(deps)) {}

  bool is_shared() const override { return false; }
  io::Task<Result<void>> require_collectable() override { co_return {}; }
  io::Task<Result<void>> sweep(Cycle cycle) override;
  io::Task<Result<void>> dry_run(Cycle, const PrintLine&) override { co_return {}; }
  io::Task<Result<std::size_t>> restore_trash() override { return deps_.blobs.restore_trash(); }
  std::uint64_t swept() const override { return swept_blobs_; }

 private:
  oci::ChangedDigests::Taken take_candidates();
  io::Task<Result<void>> sweep_all_files();
  io::Task<Result<void>> sweep_blobs(std::vector<oci::Digest> digests);
  io::Task<Result<void>> sweep_page(std::span<const oci::Digest> page);
  Result<std::vector<oci::Digest>> find_unreferenced(std::span<const oci::Digest> page);

  Dependencies deps_;
  oci::ChangedDigests postponed_;  // Blobs that may be garbage, and that the last sweep could not remove yet.
  io::BootTime listed_at_;         // When the last sweep of all files began.
  std::atomic<std::uint64_t> swept_blobs_ = 0;
};

}  // namespace hansa::maintenance
