// Records and planners with which a short disk gets the space of mirrored copies back at once (ADR 107). The planners
// follow the rules in plan.h, and apply only to blobs on disks.
//
//   eviction/file/<digest>
//     A node may delete the unreferenced file. Each write ends all earlier receipts for it (H1).
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "catalog/plan/plan.h"

namespace hansa::catalog {

inline constexpr std::size_t max_released_digests = 32;  // Per commit, for the planners that take a span.

namespace keys {
std::string evicted(const oci::Digest& digest);
}  // namespace keys

// Lists the digests with a record eviction/file/, in order.
Result<std::vector<oci::Digest>> list_evicted(Snapshot& view, const std::optional<oci::Digest>& after,
                                              std::size_t limit);

// The tombstone of a manifest in a cache.
struct DeletedCopy {
  oci::RepositoryName repository;
  oci::Digest digest;
  Revision mod = 0;
  std::vector<oci::Digest> blobs;
};
// Returns nullopt if there is no such tombstone, or if the history keeps it from a time when the repository was hosted.
Result<std::optional<DeletedCopy>> find_deleted_copy(Snapshot& view, const oci::RepositoryName& name,
                                                     const oci::Digest& digest);
// Examines the next `scan` tombstones of the registry. `cursor` is empty before the first page and after the last.
Result<std::vector<DeletedCopy>> list_deleted_copies(Snapshot& view, std::string& cursor, std::size_t scan);

// Removes the links of those `blobs` that no manifest of the repository references, and marks their files as evicted.
// The plan is empty if the repository is hosted. If the blobs are those of the tombstone `parent`, which may be null,
// the plan is also empty once the tombstone has changed.
Result<Plan> plan_release_blobs(const Planning& planning, const oci::RepositoryName& name,
                                std::span<const oci::Digest> blobs, const DeletedCopy* parent);
// Removes the tombstone unless it has changed. REQUIRES: plan_release_blobs() was committed for all its blobs.
Result<Plan> plan_release_tombstone(const Planning& planning, const DeletedCopy& copy);

// Writes the records eviction/file/ of the digests.
Result<Plan> plan_end_receipts(const Planning& planning, std::span<const oci::Digest> digests);
// Makes `plan` depend on the record eviction/file/ that was `seen` before its receipts were issued. Fails with
// ErrorCode::conflict if the record has changed.
Result<void> compare_eviction(const Planning& planning, const oci::Digest& digest, Revision seen, Plan& plan);

// Removes those of the next records eviction/file/ that have reached `age`. `after` is empty for the first page, and
// `next` becomes empty after the last.
Result<Plan> plan_sweep_eviction_records(const Planning& planning, const SweepAge& age, const std::string& after,
                                         std::string& next);

}  // namespace hansa::catalog
