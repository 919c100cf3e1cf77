// The BlobSweeper of a node's own disk. See "Sweeping files" in docs/design/garbage-collection.md.
#pragma once

#include <atomic>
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
  io::Task<Result<void>> sweep_page(std::vector<blob::StoredBlob> page);
  Result<std::vector<oci::Digest>> find_unreferenced(const std::vector<blob::StoredBlob>& page);

  Dependencies deps_;
  std::atomic<std::uint64_t> swept_blobs_ = 0;
};

}  // namespace hansa::maintenance
