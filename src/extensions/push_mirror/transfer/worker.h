// One node works on each rule. It runs the jobs that the backlog needs, allows or holds deletes, and checks from time
// to time that the target still has what was replicated.
#pragma once

#include <string>

#include "catalog/records/key_names.h"
#include "extensions/push_mirror/state/backlog.h"
#include "extensions/push_mirror/transfer/sender.h"

namespace hansa::push_mirror {

// Returns the name for jobs::TaskLeader.
inline std::string task_of(const std::string& rule) {
  return catalog::key_name::push_mirror + rule;
}

// Works whenever this node is the leader, until the task is cancelled. It must run on the executor of
// Backlog::follow(). The arguments must outlive it.
io::Task<void> work_on_rule(const Rule& rule, Backlog& backlog, Counters& counters);

}  // namespace hansa::push_mirror
