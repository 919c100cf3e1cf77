// RecordRemover commits the deletions of garbage collection and retention. It holds the leadership of the task
// "collect", so that one node of a cluster at a time removes records, and it throttles the commits in favour of pushes.
// The leadership is here and not in the job's runner, because `hansa gc` and the jobs of all stores share it.
//
// Thread safety: use it only while holding the CollectionLock.
#pragma once

#include <optional>

#include "base/io/clock.h"
#include "catalog/catalog.h"
#include "catalog/jobs/job_list.h"
#include "catalog/jobs/task_leader.h"

namespace hansa::maintenance {

class RecordRemover {
 public:
  RecordRemover(catalog::Catalog& catalog, io::Clock& clock)
      : catalog_(catalog), clock_(clock), leader_(catalog, jobs::named("gc").task) {}

  // Returns the leadership that each plan must compare, or std::nullopt if another node is the leader.
  io::Task<Result<std::optional<catalog::TaskLeadership>>> hold_leadership() {
    return extra_ ? extra_->hold() : leader_.hold_unless_slow();
  }
  void release_leadership() { leader_.release(); }

  // Between these two calls, this node may remove records although another node leads the task "collect", because it
  // takes the leadership of a temporary task instead. Two removers at once are safe, because every removal also
  // compares the records on which it depends.
  void begin_extra_run();
  void end_extra_run() { extra_.reset(); }

  // Commits `plan`, pauses, and returns the number of deleted records. Returns 0 if the commit lost every race with
  // concurrent pushes or if its outcome is unknown.
  io::Task<Result<std::size_t>> remove(catalog::Planner plan);

 private:
  jobs::TaskLeader& leader() { return extra_ ? *extra_ : leader_; }

  catalog::Catalog& catalog_;
  io::Clock& clock_;
  jobs::TaskLeader leader_;
  std::optional<jobs::TaskLeader> extra_;
};

}  // namespace hansa::maintenance
