// GarbageCollector removes the records that no image needs, and then lets a BlobSweeper remove the bytes.
//
// It never removes content that is reachable from an acknowledged manifest, or that was uploaded, mounted or confirmed
// by a HEAD request within the grace period. Unless space is short, it also spares the parts of running pushes. It
// never blocks a push and may be stopped at any point (P7). Ages are measured in ticks of the GC clock. In a cluster,
// one node at a time removes records, and each node removes its own blob files. On a bucket, the node that removes the
// records also removes the objects.
//
// Thread safety: all methods may be called from any executor. The CollectionLock excludes concurrent cycles.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/task.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/result.h"
#include "catalog/catalog.h"
#include "catalog/jobs/task_leader.h"
#include "catalog/recent_pulls.h"
#include "registry/maintenance/gc/blob_sweeper.h"
#include "registry/maintenance/gc/cycle_report.h"
#include "registry/maintenance/gc/idle_repositories.h"
#include "registry/maintenance/gc/record_remover.h"
#include "registry/maintenance/gc/reference_loader.h"
#include "registry/maintenance/options.h"
#include "registry/maintenance/retention/retention_enforcer.h"
#include "registry/maintenance/try_lock.h"

namespace hansa::maintenance {

using RepositoryVisitor = std::function<io::Task<Result<void>>(oci::RepositoryName)>;
using RepositoryFilter = std::function<bool(const oci::RepositoryName&)>;  // It runs on a pool thread and may block.

// Calls `visit` in turn for each repository that `wanted` accepts, or for all if that is null. Stops at the first
// error. No snapshot is held during a call.
io::Task<Result<void>> for_each_repository(catalog::Catalog& catalog, RepositoryVisitor visit,
                                           RepositoryFilter wanted = nullptr);

// CollectionLock ensures that at most one collection cycle, dry run or GC restore runs on this node.
//
// Thread safety: all methods may be called from any executor.
class CollectionLock {
 public:
  // Takes the lock if it is free. Check owns_lock() on the result.
  TryLock try_acquire() { return TryLock(locked_); }

  // Waits until the lock is free and takes it. Nothing is collected or restored until the result is destroyed.
  io::Task<Result<std::unique_ptr<TryLock>>> acquire();

  // Returns the ErrorCode::conflict error for an operation that did not get the lock.
  static Error busy_error();

 private:
  std::atomic<bool> locked_ = false;
};

class GarbageCollector {
 public:
  struct Dependencies {
    catalog::Catalog& catalog;
    BlobSweeper& sweeper;
    CollectionLock& lock;
    ReferenceLoader& references;
    RecordRemover& remover;
    RetentionEnforcer& retention;
    catalog::RecentPulls& recent_pulls;
    Logger& log;
  };

  // `options` must outlive this object.
  GarbageCollector(Dependencies deps, const Options& options);

  // Runs a cycle of `store`, or a dry run if its retention is configured so, every StoreOptions::interval until the
  // task is cancelled. A cycle that is due outside StoreOptions::window waits until the window opens.
  io::Task<void> run(std::string store);

  // Runs one cycle: sweeps the records of each repository that is not idle, and then the bytes. With subPaths, skips
  // the stores that have collection off. Fails with ErrorCode::conflict if the CollectionLock is taken or dry runs are
  // configured.
  io::Task<Result<void>> collect();

  // Prints the tags and records that collect() would remove first, without changing anything. Fails with
  // ErrorCode::conflict if the CollectionLock is taken.
  io::Task<Result<void>> dry_run(PrintLine print);

  // Return how many records and blob files this process has removed.
  std::uint64_t swept_records() const { return swept_records_; }
  std::uint64_t swept_blobs() const { return deps_.sweeper.swept(); }
  // Returns the latest cycle that this process has ended, not counting dry runs.
  std::optional<CycleReport> last_cycle() const;

 private:
  // How the sweep of one repository treats what a running push may need (catalog/running_pushes.h).
  struct PushParts {
    bool spare = true;
    bool found = false;  // Set once the sweep has spared a record.
  };

  io::Task<Result<void>> run_periodic_cycle(std::string store);
  std::vector<std::string> stores_for_manual_run() const;
  io::Task<Result<void>> collect_store(Cycle cycle);
  io::Task<Result<void>> sweep_store(Cycle cycle);
  io::Task<Result<void>> for_each_due_repository(std::string store, RepositoryVisitor visit);
  io::Task<Result<void>> sweep_or_skip_repository(oci::RepositoryName name);
  io::Task<Result<void>> sweep_repository(oci::RepositoryName name);
  io::Task<Result<bool>> is_space_short(oci::RepositoryName name);
  io::Task<Result<void>> sweep_all_levels(oci::RepositoryName name, PushParts& parts);
  // Returns true if it may have removed a manifest.
  io::Task<Result<bool>> sweep_once(oci::RepositoryName name, PushParts& parts);
  io::Task<Result<void>> sweep_last_pulls(oci::RepositoryName name);
  // Returns the removable records of the page at `cursor` and advances `cursor`, which is empty after the last page.
  io::Task<Result<std::vector<catalog::SweepItem>>> next_removals(const oci::RepositoryName& name,
                                                                  const SweepPolicy& policy, PushParts& parts,
                                                                  std::optional<catalog::SweepCursor>& cursor);
  io::Task<Result<void>> sweep_chunks(oci::RepositoryName name, const SweepPolicy& policy,
                                      std::vector<catalog::SweepItem> items);

  io::Task<Result<void>> dry_run_store(Cycle cycle, const PrintLine& print);
  io::Task<Result<void>> dry_run_repository(oci::RepositoryName name, const PrintLine& print);

  Dependencies deps_;
  const Options& options_;
  IdleRepositories idle_{deps_.catalog, options_};
  // Dry runs have their own task, so that a node configured for dry runs does not stop other nodes from collecting.
  jobs::TaskLeader dry_run_leader_;
  std::atomic<std::uint64_t> swept_records_ = 0;
  mutable Mutex mutex_;
  std::optional<CycleReport> last_cycle_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::maintenance
