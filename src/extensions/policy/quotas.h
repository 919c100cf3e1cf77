// Quotas refuses a manifest push that would exceed storage.maxRepos, maxRepoBytes or the quota of a namespace
// (ADR 41).
//
// The usage is computed from the planner's snapshot and never stored. The commit compares a key that every competing
// push writes, so two pushes on different nodes cannot both take the last of a quota. A push that is far from its quota
// skips that key (ADR 46).
//
// Thread safety: as for registry::WriteHook. The settings must outlive it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "catalog/records/key_names.h"
#include "extensions/policy/current_settings.h"
#include "registry/hooks.h"

namespace hansa::policy {

// As in zot, maxRepoBytes counts only tagged images. All images of a repository together may take this multiple of it,
// which leaves space for the replaced builds that wait for collection.
inline constexpr std::uint64_t pushed_bytes_per_quota = 10;
inline constexpr std::uint64_t min_pushed_limit = 1 * MiB;
std::uint64_t pushed_limit(std::uint64_t quota);

// A push is far from a quota if the remaining space would hold it this many times. Concurrent pushes do not see such a
// push, so each one can exceed the quota by its own size, for example by 25 MiB if 100 GiB were free.
inline constexpr std::uint64_t distant_quota_ratio = 4096;
enum class QuotaDistance : std::uint8_t { beyond, near, far };
QuotaDistance quota_distance(std::uint64_t used, std::uint64_t growth, std::uint64_t limit);  // All are in bytes.

// Repositories share this many conflict keys for maxRepoBytes, so that none has to be removed with its repository. All
// nodes must agree on the number.
inline constexpr std::uint64_t repository_quota_guards = 1024;

// Returns the conflict key of the pushes that add manifests to a namespace with a quota.
inline std::string namespace_quota_guard(std::string_view name) {
  return std::string(catalog::key_name::quota).append(catalog::key_name::name_space).append(name);
}

class Quotas final : public registry::WriteHook {
 public:
  explicit Quotas(const CurrentSettings& settings) : settings_(settings) {}
  io::Task<Result<registry::Amendment>> before_push(registry::ManifestWrite write) override;
  io::Task<Result<registry::Amendment>> before_deletion(registry::ManifestDeletion) override {
    co_return registry::Amendment();
  }

 private:
  const CurrentSettings& settings_;
};

}  // namespace hansa::policy
