// GarbageCollector removes the records that no image needs, and then the blob files that no record references.
//
// It never removes content that is reachable from an acknowledged manifest, or that was uploaded, mounted or confirmed
// by a HEAD request within the grace period. It never blocks a push and may be stopped at any point (P7). Ages are
// measured in ticks of the GC clock. In a cluster, one node at a time removes records, and each node removes its own
// blob files.
//
// Thread safety: all methods may be called from any executor. The CollectionLock excludes concurrent cycles.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "blob/store.h"
#include "catalog/catalog.h"
#include "catalog/recent_pulls.h"
#include "jobs/task_leader.h"
#include "maintenance/gc/collection_lock.h"
#include "maintenance/gc/record_remover.h"
#include "maintenance/gc/reference_loader.h"
#include "maintenance/options.h"
#include "maintenance/retention/retention_enforcer.h"

namespace hansa::maintenance {

class GarbageCollector {
 public:
  // Returns whether unreferenced blob files may be removed now. They must stay while the metadata store may have lost
  // commits, and while the data directory is not in place. Called on a pool thread, so it may block.
  using MaySweep = std::function<bool()>;
  // Receives one line of text for the operator.
  using PrintLine = std::function<void(const std::string&)>;

  struct Dependencies {
    meta::MetadataStore& store;
    catalog::Catalog& catalog;
    blob::BlobMaintenance& blobs;
    CollectionLock& lock;
    ReferenceLoader& references;
    RecordRemover& remover;
    RetentionEnforcer& retention;
    catalog::RecentPulls& recent_pulls;
    Logger& log;
    MaySweep may_sweep;  // If null, sweeping is always allowed.
  };

  // `options` must outlive this object.
  GarbageCollector(Dependencies deps, const Options& options);

  // Runs a cycle, or a dry run if retention is configured so, every Options::interval until the task is cancelled. A
  // cycle that is due outside Options::window waits until the window opens.
  io::Task<void> run();

  // Runs one cycle: sweeps the records of each repository, empties the trash of earlier cycles, and moves unreferenced
  // blob files to the trash. Fails with ErrorCode::conflict if the CollectionLock is taken or dry runs are configured.
  io::Task<Result<void>> collect();

  // Prints the tags and records that collect() would remove first, without changing anything. Fails with
  // ErrorCode::conflict if the CollectionLock is taken.
  io::Task<Result<void>> dry_run(PrintLine print);

  // Return how many records and blob files this process has removed.
  std::uint64_t swept_records() const { return swept_records_; }
  std::uint64_t swept_blobs() const { return swept_blobs_; }

 private:
  io::Task<Result<void>> wait_for_window();
  io::Task<Result<void>> sweep_or_skip_repository(oci::RepositoryName name);
  io::Task<Result<void>> sweep_repository(oci::RepositoryName name);
  // Returns the removable records of the page at `cursor` and advances `cursor`, which is empty after the last page.
  io::Task<Result<std::vector<catalog::SweepItem>>> next_removals(const oci::RepositoryName& name,
                                                                  const SweepPolicy& policy,
                                                                  std::optional<catalog::SweepCursor>& cursor);
  io::Task<Result<void>> sweep_chunks(oci::RepositoryName name, catalog::SweepRules rules,
                                      std::vector<catalog::SweepItem> items);

  io::Task<Result<void>> sweep_blob_files();
  io::Task<Result<void>> sweep_page(std::vector<blob::StoredBlob> page);
  Result<std::vector<oci::Digest>> find_unreferenced(const std::vector<blob::StoredBlob>& page);

  io::Task<Result<void>> log_dry_run();
  io::Task<Result<void>> dry_run_repository(oci::RepositoryName name, const PrintLine& print);

  Dependencies deps_;
  const Options& options_;
  // Dry runs have their own task, so that a node configured for dry runs does not stop other nodes from collecting.
  jobs::TaskLeader dry_run_leader_;
  std::atomic<std::uint64_t> swept_records_ = 0;
  std::atomic<std::uint64_t> swept_blobs_ = 0;
};

}  // namespace hansa::maintenance
