// Plans the removal of records that change no pull and no push (docs/adr/0086-redundant-records.md). The functions fail
// only with the errors of the snapshot, and have its thread rule.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "catalog/plan/plan.h"

namespace hansa::catalog {

// A repository keeps its download count and description for this many grace periods after its last content has gone.
inline constexpr int empty_repository_graces = 24;

// One kind of record that can become redundant. `grace` is always the age at which an unused link is swept.
struct RedundantKind {
  std::string_view prefix;  // Of its keys. The name of the repository follows, up to an '@' or the end.
  std::size_t per_commit;   // The most keys that one plan takes.
  // Adds the compares and deletes for `key` to `commit`, or nothing if the record must stay.
  Result<void> (*add_removal)(Snapshot& view, const oci::RepositoryName& name, const std::string& key,
                              const SweepAge& grace, meta::Commit& commit);

  Result<oci::RepositoryName> repository_of(std::string_view key) const;
};
std::span<const RedundantKind> redundant_kinds();

// Removes those of `candidates` that are redundant in this snapshot. The plan is empty if none is.
// REQUIRES: they are at most kind.per_commit distinct keys, for which kind.repository_of() succeeds.
Result<Plan> plan_remove_redundant(const Planning& planning, const RedundantKind& kind,
                                   std::span<const std::string> candidates, const SweepAge& grace,
                                   const std::optional<TaskLeadership>& task = std::nullopt);

}  // namespace hansa::catalog
