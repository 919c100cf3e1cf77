// ConsistentReader provides the catalog snapshots from which requests are answered.
//
// A snapshot is normally taken after a barrier or under a read lease, so it contains every commit that was acknowledged
// before the request arrived (H9). While the metadata store is unreachable, a cluster member may read its local
// view instead, for a limited time (P6, H10). Such a stale view may be used to serve an object, but never to report
// that an object does not exist. See docs/design/metadata.md.
//
// Thread safety: all methods may be called concurrently. The catalog must outlive the reader.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

#include "catalog/catalog.h"
#include "registry/registry.h"

namespace hansa::registry {

// A snapshot that may be stale.
struct ReadView {
  catalog::Snapshot snapshot;
  std::optional<Error> outage;  // The error that prevented a barrier. Set if and only if the snapshot is stale.
  bool leased = false;          // A read lease took the place of the barrier, so the snapshot may lack recent ticks.
};

// What a read requires before it takes a snapshot.
enum class ReadMode : std::uint8_t {
  barrier,
  barrier_or_stale,  // During an outage, the read uses ConsistentReader::stale_view().
  lease,             // Like barrier_or_stale, but a read lease replaces the barrier. The scope must be a repository.
  // Like `lease`, but also uses the stale view if the barrier misses the deadline and the query succeeds there.
  // It is for the pull of a digest, where a stale view can miss nothing but a delete.
  lease_or_late,
};

class ConsistentReader {
 public:
  // `max_staleness` limits stale reads to that time after the last successful barrier. It is nullopt if the metadata
  // store is local, which disables stale reads.
  ConsistentReader(catalog::Catalog& catalog, std::optional<io::Duration> max_staleness)
      : catalog_(catalog), max_staleness_(max_staleness) {}

  // Calls `query` with a ReadView and returns its Result once the changes of `scope` (catalog/change.h) in that
  // view are stable. `passed` and `deadline` are those of auth::RequestOptions.
  template <class Query>
  auto read(std::string_view scope, ReadMode freshness, Query query, std::optional<auth::PassedBarrier> passed = {},
            catalog::ReadDeadline deadline = {}) -> io::Task<std::invoke_result_t<Query&, ReadView&>> {
    Result<meta::BarrierResult> begun = meta::BarrierResult{};
    if (passed) {
      begun = meta::BarrierResult{.revision = passed->revision, .round = passed->round};
    } else {
      const bool uses_lease = freshness == ReadMode::lease || freshness == ReadMode::lease_or_late;
      if (freshness != ReadMode::lease_or_late) deadline.reset();
      auto beginning = uses_lease ? catalog_.begin_read(scope, deadline) : catalog_.barrier();
      begun = co_await std::move(beginning);
    }
    std::optional<std::invoke_result_t<Query&, ReadView&>> result;
    catalog::Revision revision = 0;  // Stays 0 for a stale view, which promises no order.
    if (auto view = view_after(begun, freshness)) {
      if (!view->outage) revision = view->snapshot.revision();
      result.emplace(query(*view));
    } else {
      result.emplace(std::move(view).error());
    }
    if (!*result && freshness == ReadMode::lease_or_late && is_late(begun))
      co_return co_await read(scope, ReadMode::barrier_or_stale, query);
    if (!catalog_.is_stable(scope, revision)) HANSA_CO_RETURN_IF_ERROR(co_await catalog_.await_stable(scope, revision));
    co_return *std::move(result);
  }

  // Runs a check that may read any record, and returns its verdict once those records are stable.
  io::Task<Result<void>> once_stable(io::Task<Result<void>> check);

  bool is_remote() const { return max_staleness_.has_value(); }

  // Returns true if the metadata store is remote and `error` means that it is unreachable.
  bool is_outage(const Error& error) const;

  // Returns true if Catalog::begin_read() has given up on a barrier that may still pass.
  static bool is_late(const Result<meta::BarrierResult>& begun) {
    return !begun && begun.error().code == ErrorCode::timeout;
  }

  // Returns the local view without a barrier, or fails with `outage` if the view is too old. Requires
  // is_outage(outage).
  Result<ReadView> stale_view(Error outage);

  // Calls not_found_error() on a fresh snapshot.
  io::Task<Error> fresh_not_found_error(oci::RepositoryName repository, Error object_error);

  // Returns the number of stale views that have been handed out.
  std::uint64_t stale_reads() const { return stale_reads_; }

 private:
  Result<ReadView> view_after(const Result<meta::BarrierResult>& begun, ReadMode freshness);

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
// Does the same, but fails with not_found_error() instead.
Result<catalog::ManifestState> require_manifest(ReadView& view, const oci::RepositoryName& repository,
                                                const oci::Reference& reference);

}  // namespace hansa::registry
