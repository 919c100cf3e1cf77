// RecordRemover commits the deletions of garbage collection and retention. It holds the leadership of the task
// "collect", so that one node of a cluster at a time removes records, and it throttles the commits in favour of pushes.
//
// Thread safety: use it only while holding the CollectionLock.
#pragma once

#include <optional>

#include "catalog/catalog.h"
#include "io/clock.h"
#include "jobs/task_leader.h"

namespace hansa::maintenance {

class RecordRemover {
 public:
  RecordRemover(meta::MetadataStore& store, catalog::Catalog& catalog, io::Clock& clock)
      : catalog_(catalog), clock_(clock), leader_(store, catalog, "collect") {}

  // Returns the leadership that each plan must compare, or std::nullopt if another node is the leader.
  io::Task<Result<std::optional<catalog::TaskLeadership>>> hold_leadership() { return leader_.hold(); }
  void release_leadership() { leader_.release(); }

  // Commits `plan`, pauses, and returns the number of deleted records. Returns 0 if the commit lost every race with
  // concurrent pushes or if its outcome is unknown.
  io::Task<Result<std::size_t>> remove(catalog::Planner plan);

 private:
  catalog::Catalog& catalog_;
  io::Clock& clock_;
  jobs::TaskLeader leader_;
};

}  // namespace hansa::maintenance
