// Writer commits what a standby copies. No rule, quota or hook of this site sees those commits.
//
// Each commit depends on the record of the Progress, which the follower writes whenever it has made a change outdated.
// An outdated value therefore never lands after its successor, however long its commit is in transit.
//
// Thread safety: it is immutable. It must outlive its planners and tasks.
#pragma once

#include <span>

#include "extensions/sites/copy/backlog.h"
#include "extensions/sites/links.h"

namespace hansa::sites {

struct Writer {
  const Ports& ports;
  Term term;
  catalog::TaskLeadership leadership;

  // Fails with ErrorCode::precondition unless this node still leads the copying, and the site still follows `term`.
  Result<void> check_follows(catalog::Snapshot& view) const;
  // Makes `commit` depend on that and on the changes, and fails likewise if one of them is outdated.
  Result<void> add_conditions(std::span<const Change> changes, catalog::Snapshot& view, meta::Commit& commit) const;
  // Returns a planner with those conditions. The history gets the author of the first change, which must outlive it.
  catalog::Planner guarded(std::span<const Change> changes, catalog::Planner planner) const;
  // Submits such a planner, and returns whether it has written anything. Fails like catalog::Catalog::submit().
  io::Task<Result<bool>> submit(std::span<const Change> changes, catalog::Planner planner) const;
};

// Returns the error of a change that has to wait for another one (Backlog::finish()).
inline Error waits() {
  return make_error(ErrorCode::precondition, "it waits for another change");
}

}  // namespace hansa::sites
