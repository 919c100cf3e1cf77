// Queries of the entries that keep content, by their age and size (docs/design/history.md). They read the transaction
// of a Snapshot, and have its errors and its thread rule. A *group* is the first component of repository names
// (history_group_of()). history.h defines entries and their weights.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "catalog/query/snapshot.h"

namespace hansa::catalog {

inline constexpr Revision after_all_revisions = std::numeric_limits<std::int64_t>::max();

// An entry's protection of one manifest, which can be restored for as long as the hold lasts.
struct Hold {
  std::string key;      // Of its entry.
  Revision create = 0;  // The revision that created the entry.
  oci::Digest digest;
};

struct KeepingEntries {
  std::vector<std::string> keys;  // The oldest first.
  std::uint64_t weight = 0;       // See view/activity_tables.h.
};

// What several calls of Holds have counted so far. It belongs to one snapshot.
struct CountedContent {
  std::set<std::pair<std::int64_t, std::int64_t>> manifests;  // The ids of the repository and the digest.
  std::set<std::int64_t> blobs;
  // The size of the counted manifests that are deleted, and of their blobs. Each blob counts once, and not at all if a
  // present manifest of its repository references it.
  std::uint64_t bytes = 0;
};

class Holds {
 public:
  explicit Holds(Snapshot& view) : view_(view) {}

  // Returns the first revision whose records may be younger than `time` on the GC clock. Returns 0 if all records may
  // be.
  Result<Revision> first_within(io::Duration time);
  // Returns the oldest entries with holds that were created before revision `before`, until their weights add up to at
  // least `weight`. An empty `group` selects all groups.
  Result<KeepingEntries> oldest(std::string_view group, Revision before, std::uint64_t weight);
  // Return the weights of all groups that keep content, and of the repositories of one group.
  Result<std::map<std::string, std::uint64_t>> groups();
  Result<std::map<std::string, std::uint64_t>> repositories_of(std::string_view group);
  // Returns the first group after `after` that keeps content, or empty text.
  Result<std::string> next_group(std::string_view after);
  // Calls `each` once for every hold of a repository, in no specified order. Its first error ends the call. It may use
  // the other methods.
  Result<void> visit(const oci::RepositoryName& name, const std::function<Result<void>(const Hold&)>& each);

  // Adds a manifest to `counted`. count_image() also adds the parts that a hold on it keeps.
  Result<void> count_manifest(const oci::RepositoryName& name, const oci::Digest& digest, CountedContent& counted);
  Result<void> count_image(const oci::RepositoryName& name, const oci::Digest& digest, CountedContent& counted);
  Result<bool> is_counted(const oci::RepositoryName& name, const oci::Digest& digest, const CountedContent& counted);

 private:
  using Id = std::int64_t;
  Result<bool> count_once(Id repo, Id digest, CountedContent& counted);  // Returns false if it was counted before.

  Snapshot& view_;
};

}  // namespace hansa::catalog
