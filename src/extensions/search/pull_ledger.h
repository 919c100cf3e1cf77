// Finds out whose pulls a changed record affects, and how often one manifest was pulled. Neither reads all pulls of a
// repository.
//
// Thread safety: not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "catalog/query/snapshot.h"
#include "catalog/records/key_names.h"
#include "extensions/search/table.h"

namespace hansa::search {

inline constexpr std::string_view pull_batch_keys =
    catalog::key_name::pull_batch;  // The prefix of catalog::keys::pulls().
inline constexpr std::string_view pull_page_keys =
    catalog::key_name::pull_page;                         // The prefix of catalog::pull_pages_of().
inline constexpr std::size_t max_unmerged_batches = 256;  // Further batches are counted once they have been merged.

using PulledManifest = std::pair<std::string, std::string>;  // A repository and a catalog::pull_id().

// Returns the manifests whose pulls differ between two values of `key`, which has one of the prefixes above. A value
// that is empty or cannot be decoded has no pulls.
std::set<PulledManifest> changed_pulls(const std::string& key, const std::string& before, const std::string& after);

// PullLedger computes current pull counts. Nodes commit their counts in batches, which are merged into the stored
// statistics only minutes later (catalog/plan/counter_plan.h), so the ledger adds the unmerged batches to them.
class PullLedger {
 public:
  // Moves on to `view`. It decodes the batches only if they have changed.
  Result<void> refresh(catalog::Snapshot& view);
  // `view` must be the snapshot of the last refresh(), or a pull may count twice.
  Result<PullEntry> pulls_of(catalog::Snapshot& view, const oci::RepositoryName& repository, const std::string& id);

 private:
  std::string batches_;                                  // Their keys and revisions.
  std::map<std::string, catalog::PullCounts> unmerged_;  // By repository.
};

}  // namespace hansa::search
