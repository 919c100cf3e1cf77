// PullRenewer protects untagged manifests from collection while clients pull them by digest. It rewrites the record of
// such a manifest once after its last pull, which restarts its grace period on all nodes. It waits until a quarter of
// that period has passed, so a manifest causes at most four commits per grace period, however often and from however
// many nodes it is pulled. A restart forgets the pulls that were still waiting, except those in the PullJournal.
//
// Thread safety: run() uses one executor. The dependencies and `options` must outlive this object.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "base/log.h"
#include "catalog/catalog.h"
#include "catalog/recent_pulls.h"
#include "registry/maintenance/options.h"

namespace hansa::maintenance {

class PullRenewer {
 public:
  struct Dependencies {
    catalog::Catalog& catalog;
    catalog::RecentPulls& pulls;
    Logger& log;
  };
  PullRenewer(Dependencies deps, const Options& options) : deps_(deps), options_(options) {}

  // Renews the manifests that are due, until the task is cancelled.
  io::Task<void> run();

 private:
  using Pull = catalog::RecentPulls::Entry;
  enum class Step : std::uint8_t { forget, wait, renew };
  struct Waiting {
    std::uint64_t last_pull = 0;
    catalog::Revision mod = 0;     // Of the manifest's record, when this pull was first examined.
    catalog::TickNumber tick = 0;  // When it was last examined. Ages change only with the tick.
  };
  using WaitingPulls = std::map<std::pair<oci::RepositoryName, oci::Digest>, Waiting>;

  io::Task<Result<void>> renew_due();
  // Returns the pulls whose manifests must be renewed now, and forgets those that need no renewal.
  Result<std::vector<Pull>> find_due();
  // `state` is what an earlier round found for the same pull, or else has a `mod` of 0. It is updated.
  Result<Step> next_step(catalog::Snapshot& view, const Pull& pull, Waiting& state) const;

  Dependencies deps_;
  const Options& options_;
  WaitingPulls waiting_;
};

}  // namespace hansa::maintenance
