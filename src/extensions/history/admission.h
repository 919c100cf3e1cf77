// Admission refuses a push if the content that was replaced or deleted within the minimum time reaches a limit of the
// history (ADR 65). Older content never causes a refusal, because Manager::trim() can release it.
//
// Thread safety: all methods may be called concurrently. They have the errors of catalog::Snapshot too.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "base/lru.h"
#include "extensions/history/owners.h"

namespace hansa::history {

class Admission {
 public:
  explicit Admission(const Settings& settings) : settings_(settings) {}

  // Both fail with ErrorCode::too_many if the group of `name` keeps too many changes. The second applies the higher
  // limit for the restores of an owner.
  Result<void> check_changes(catalog::Snapshot& view, const oci::RepositoryName& name, const Terms& terms) const;
  Result<void> check_owner_changes(catalog::Snapshot& view, const oci::RepositoryName& name, const Terms& terms) const;
  // Fails with a registry::quota_refusal(). At the limit it may read all holds of the namespace.
  Result<void> check_bytes(catalog::Snapshot& view, const oci::RepositoryName& name, const Terms& terms) const;

 private:
  // The bytes that a namespace keeps within the minimum time.
  struct RecentBytes {
    catalog::Revision since = 0;
    std::uint64_t kept = 0;  // All that it kept when this was measured.
    std::uint64_t total = 0;
    std::map<std::string, std::uint64_t> by_repository = {};
  };
  static constexpr std::uint64_t max_remembered_repositories = 100'000;
  static constexpr std::uint64_t remeasure_divisor = 32;  // A group is measured again after it has grown by 1/32.

  Result<std::shared_ptr<const RecentBytes>> recent_bytes(catalog::Snapshot& view, const std::string& group,
                                                          catalog::Revision since, std::uint64_t kept) const;

  const Settings settings_;
  mutable LruCache<std::string, const RecentBytes> measured_{
      {.weight = max_remembered_repositories, .keep_oversized = true}};
};

}  // namespace hansa::history
