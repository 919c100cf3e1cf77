// PullLedger adds the batches of pull counts that nodes have committed to the statistics into which they are merged
// only minutes later (catalog/plan/counter_plan.h).
//
// Thread safety: not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "catalog/query/snapshot.h"

namespace hansa::search {

inline constexpr std::string_view pull_batch_keys = "pulls/";  // The prefix of catalog::keys::pulls().
inline constexpr std::size_t max_unmerged_batches = 256;  // Further batches are counted once they have been merged.

class PullLedger {
 public:
  // Returns the ledger of `view`. It decodes the batches only if they differ from those of this ledger.
  Result<PullLedger> refreshed(catalog::Snapshot& view) const;

  // Returns the pulls of a repository. `view` must be the snapshot of refreshed(), or a pull may count twice.
  Result<catalog::PullCounts> pulls_of(catalog::Snapshot& view, const oci::RepositoryName& repository) const;
  // Adds the repositories whose unmerged counts differ from those in `earlier`.
  void add_changed(const PullLedger& earlier, std::set<std::string>& repositories) const;

 private:
  using Sums = std::map<std::string, catalog::PullCounts>;  // By repository.
  std::string batches_;                                     // Their keys and revisions.
  std::shared_ptr<const Sums> unmerged_ = std::make_shared<Sums>();
};

}  // namespace hansa::search
