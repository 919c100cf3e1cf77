// UploadQuotas bounds the uploads and mounts of a namespace or repository that has a quota (ADR 72). Garbage collection
// must keep a blob while a client renews it (P7), so only a refusal at the upload can bound blobs without a manifest.
//
// A node sees the finished uploads of all members, but only its own open ones. Concurrent uploads through several
// members can therefore use the remaining space once on each. All sizes are in bytes.
//
// Thread safety: as for registry::UploadHook. The settings and the catalog must outlive it.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "extensions/policy/current_settings.h"
#include "registry/space_account.h"
#include "registry/upload_space.h"

namespace hansa::policy {

// Pushes in progress may take as much again as the quota, and at least this much.
inline constexpr std::uint64_t min_upload_allowance = 1 * MiB;
// Uploads are refused while a namespace's deleted content that waits for collection would exceed this multiple of its
// quota, or min_waiting_limit if that is more. Otherwise a deletion after each upload would evade the quota.
inline constexpr std::uint64_t waiting_bytes_per_quota = 10;
inline constexpr std::uint64_t min_waiting_limit = 256 * MiB;

// Returns the images, the blobs without a manifest and the open uploads, which upload_limit() bounds together.
std::uint64_t bytes_with_uploads(const registry::SpaceAccount& account);
std::uint64_t upload_limit(std::uint64_t quota);   // For example, 2 GiB for a quota of 1 GiB.
std::uint64_t waiting_limit(std::uint64_t quota);  // For example, 10 GiB for a quota of 1 GiB.

// Fails with a registry::quota_refusal() unless a blob fits in the namespace. `account` has its other uploads, and
// `uses` says how it already uses that blob.
Result<void> check_upload(const registry::SpaceAccount& account, std::uint64_t quota, std::uint64_t size,
                          const catalog::BlobUses& uses);

// Returns true if the untagged images, the blobs without a manifest or the deleted content of a namespace take more
// than remains free below their limit. For example, with a quota of 10 GiB and 4 GiB of tagged images, it is true for
// more than 3 GiB of untagged images.
bool is_namespace_short(const catalog::Space& space, std::uint64_t quota);
// Does the same for a repository and maxRepoBytes.
bool is_repository_short(const catalog::Space& space, std::uint64_t quota);

class UploadQuotas final : public registry::UploadHook {
 public:
  UploadQuotas(const CurrentSettings& settings, catalog::Catalog& catalog) : settings_(settings), catalog_(catalog) {}
  io::Task<Result<void>> before_growth(registry::UploadGrowth growth) override;
  Result<bool> is_quota_short(const oci::RepositoryName& repository) const override;

 private:
  Result<void> check(const registry::UploadGrowth& growth) const;

  const CurrentSettings& settings_;
  catalog::Catalog& catalog_;
};

}  // namespace hansa::policy
