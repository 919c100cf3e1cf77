// What the earlier operations of a shared commit will write (plan/shared_commit.h). A Snapshot shows it to the planner
// of the next operation, so that its preconditions, rights, history entry and event refer to the state after them.
//
// Only the reads of a record by its key, Snapshot::tag() and Snapshot::manifest() show it. Lists and sums do not.
//
// Thread safety: as for Snapshot.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "store/meta/store.h"

namespace hansa::catalog {

struct PendingWrites {
  struct Change {
    std::int64_t order_ms = 0;  // See ChangeRow.
    std::int64_t time_ms = 0;
  };

  // Tags, manifests and the conflict keys of quotas, by key. Their mod is the revision after that of the snapshot.
  std::map<std::string, meta::KeyValue, std::less<>> records;
  std::map<std::pair<std::string, std::string>, Change> last_changes;  // By repository and tag.
  std::size_t pushes = 0;                                              // The number of manifest pushes.
  std::uint64_t growth = 0;                                            // The sum of their Plan::growth.
};

}  // namespace hansa::catalog
