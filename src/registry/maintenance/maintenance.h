// Maintenance owns and schedules the background jobs of a node:
//
//   GcClock            advances the clock by which ages are measured, and expires idle uploads
//   GarbageCollector   removes unreferenced records and blob files
//   PullRenewer        renews untagged manifests that clients pull by digest
//   RetentionEnforcer  applies the retention policies as part of each collection cycle
//   GcRestore          undoes recent collection on request
//   Scrubber           verifies stored blobs against their digests
//   ReferenceLoader    reads the references of large manifests into the local view
//
// Every node of a cluster runs these jobs. One node at a time advances the GC clock, and one node at a time removes
// records. Each node expires its own uploads, loads references into its own view and removes its own blob files. On a
// bucket, one node at a time removes objects and scrubs. See docs/design/garbage-collection.md.
//
// Thread safety: run() and the loops that it starts use one executor. The objects in Ports must outlive this object.
// Close the scope that was passed to run() before destroying it.
#pragma once

#include <functional>
#include <memory>
#include <variant>

#include "base/io/clock.h"
#include "base/io/scope.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "registry/maintenance/gc/garbage_collector.h"
#include "registry/maintenance/gc/gc_clock.h"
#include "registry/maintenance/gc/gc_restore.h"
#include "registry/maintenance/gc/pull_renewer.h"
#include "registry/maintenance/gc/record_remover.h"
#include "registry/maintenance/gc/reference_loader.h"
#include "registry/maintenance/options.h"
#include "registry/maintenance/retention/retention_enforcer.h"
#include "registry/maintenance/scrub/scrubber.h"
#include "registry/maintenance/storage/bucket_ports.h"
#include "store/blob/store.h"

namespace hansa::maintenance {

// The blob store of a node that has its own disk.
struct DiskPorts {
  blob::BlobStore& blobs;
  blob::BlobMaintenance& maintenance;
};

// Opens the body of a manifest, fetching it from a peer if necessary.
using OpenBody = std::function<io::Task<Result<std::shared_ptr<blob::BlobReader>>>(oci::Digest)>;

// The dependencies of all jobs. Each job receives only those that it uses.
struct Ports {
  catalog::Catalog& catalog;
  std::variant<DiskPorts, BucketPorts> storage;
  catalog::RecentPulls& recent_pulls;
  io::Clock& clock;
  Logger& log;
  GcClock::ExpireUploads expire_uploads;
  MaySweep may_sweep = nullptr;        // Null means that sweeping is always allowed.
  const Counters* counters = nullptr;  // Null if pulls are not counted.
  // The remaining fields are set only in a cluster on disks.
  OpenBody open_body = nullptr;             // Null means that bodies are read from `storage`.
  Scrubber::ReportAbsent absent = nullptr;  // Null means that the scrub reports the blob missing.
};

class Maintenance {
 public:
  Maintenance(Ports ports, Options options);

  // Starts the periodic jobs in `scope`.
  void run(io::TaskScope& scope);

  GcClock& gc_clock() { return gc_clock_; }
  GarbageCollector& collector() { return collector_; }
  RetentionEnforcer& retention() { return retention_; }
  GcRestore& gc_restore() { return gc_restore_; }
  Scrubber& scrubber() { return scrubber_; }

 private:
  ReferenceLoader::ReadBody make_body_reader(const Ports& ports) const;
  std::unique_ptr<BlobSweeper> make_sweeper(const Ports& ports);
  std::unique_ptr<BlobChecker> make_checker(const Ports& ports) const;

  const Options options_;
  const std::variant<DiskPorts, BucketPorts> storage_;
  const bool clustered_;
  GcClock gc_clock_;
  CollectionLock collection_lock_;
  ReferenceLoader references_;
  PullRenewer renewer_;
  RecordRemover remover_;
  RetentionEnforcer retention_;
  const std::unique_ptr<BlobSweeper> sweeper_;
  const std::unique_ptr<BlobChecker> checker_;
  GarbageCollector collector_;
  GcRestore gc_restore_;
  Scrubber scrubber_;
};

}  // namespace hansa::maintenance
