// ConsistentReader provides the catalog snapshots from which requests are answered.
//
// A snapshot is normally taken after a barrier, so it contains every commit that was acknowledged before the request
// arrived (H9). While the metadata store is unreachable, a cluster member may read its local view instead, for a
// limited time (P6, H10). Such a stale view may be used to serve an object, but never to report that an object does not
// exist. See docs/design/metadata.md.
//
// Thread safety: all methods may be called concurrently. The catalog must outlive the reader.
#pragma once

#include <atomic>
#include <optional>

#include "catalog/catalog.h"
#include "registry/registry.h"

namespace hansa::registry {

// A snapshot that may be stale.
struct ReadView {
  catalog::Snapshot snapshot;
  std::optional<Error> outage;  // The error that prevented a barrier. Set if and only if the snapshot is stale.
};

class ConsistentReader {
 public:
  // `max_staleness` limits stale reads to that time after the last successful barrier. It is nullopt if the metadata
  // store is local, which disables stale reads.
  ConsistentReader(catalog::Catalog& catalog, std::optional<io::Duration> max_staleness)
      : catalog_(catalog), max_staleness_(max_staleness) {}

  // Passes a barrier and returns a snapshot.
  io::Task<Result<catalog::Snapshot>> fresh_snapshot();

  // Like fresh_snapshot(), but falls back to stale_view() during an outage.
  io::Task<Result<ReadView>> fresh_or_stale();

  bool is_remote() const { return max_staleness_.has_value(); }

  // Returns true if the metadata store is remote and `error` means that it is unreachable.
  bool is_outage(const Error& error) const;

  // Returns the local view without a barrier, or fails with `outage` if the view is too old. Requires
  // is_outage(outage).
  Result<ReadView> stale_view(Error outage);

  // Calls not_found_error() on a fresh snapshot.
  io::Task<Error> fresh_not_found_error(oci::RepositoryName repository, Error object_error);

  // Returns the number of stale views that have been handed out.
  std::uint64_t stale_reads() const { return stale_reads_; }

 private:
  catalog::Catalog& catalog_;
  const std::optional<io::Duration> max_staleness_;
  std::atomic<std::uint64_t> stale_reads_ = 0;
};

// Chooses the error for an object that is not in the snapshot. Returns no_repository() if the whole repository is empty
// or unknown, and `object_error` otherwise.
Error not_found_error(catalog::Snapshot& snapshot, const oci::RepositoryName& repository, Error object_error);

// Like the overload above, but returns ErrorCode::unavailable if the view is stale.
Error not_found_error(ReadView& view, const oci::RepositoryName& repository, Error object_error);

// These functions return ErrorCode::not_found with the respective subject.
Error no_repository(const oci::RepositoryName& repository);
Error no_manifest(const oci::RepositoryName& repository, const oci::Reference& reference);

// Resolves a tag or a digest. Returns nullopt if the repository has no such manifest.
Result<std::optional<catalog::ManifestState>> resolve_manifest(catalog::Snapshot& snapshot,
                                                               const oci::RepositoryName& repository,
                                                               const oci::Reference& reference);

}  // namespace hansa::registry
