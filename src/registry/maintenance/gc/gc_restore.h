// GcRestore undoes recent garbage collection and retention. It restores manifests from their tombstones, tags from the
// records of expired tags, and blob files from this node's trash. These are kept for at least one grace period. Content
// that a client deleted is never restored (P8).
//
// Thread safety: restore() may be called from any executor. The CollectionLock excludes concurrent calls.
#pragma once

#include <cstdint>
#include <optional>

#include "base/log.h"
#include "catalog/catalog.h"
#include "registry/maintenance/gc/blob_sweeper.h"
#include "registry/maintenance/gc/garbage_collector.h"

namespace hansa::maintenance {

// Counts what a restore brought back.
struct RestoreReport {
  std::uint64_t manifests = 0;
  std::uint64_t tags = 0;
  std::uint64_t files = 0;       // Blob files from this node's trash.
  std::uint64_t impossible = 0;  // Manifests and tags that were not restored because their content is gone.
};

class GcRestore {
 public:
  struct Dependencies {
    catalog::Catalog& catalog;
    BlobSweeper& sweeper;
    RetentionEnforcer& retention;
    CollectionLock& lock;
    Logger& log;
  };

  explicit GcRestore(Dependencies deps) : deps_(deps) {}

  // Restores all repositories, or `only` that one, and prints a line for each manifest or tag that cannot be restored.
  // Before it changes a repository, it warns if retention would remove tags again.
  // Fails with ErrorCode::conflict if the CollectionLock is taken.
  io::Task<Result<RestoreReport>> restore(std::optional<oci::RepositoryName> only, PrintLine print);
  // Changes nothing, and also prints each tag that retention would remove again. The report has the manifests and tags
  // that restore() would attempt, and no files.
  io::Task<Result<RestoreReport>> dry_run(std::optional<oci::RepositoryName> only, PrintLine print);

 private:
  io::Task<Result<void>> restore_repository(oci::RepositoryName name, const PrintLine& print, RestoreReport& report);
  io::Task<Result<void>> restore_manifests(const oci::RepositoryName& name, const PrintLine& print,
                                           RestoreReport& report);
  // Counts what is restorable in `report`, prints the warning, and returns the tags that it is about.
  io::Task<Result<std::vector<Expiring>>> foresee(const oci::RepositoryName& name, const PrintLine& print,
                                                  RestoreReport& report);

  Dependencies deps_;
};

}  // namespace hansa::maintenance
