// One node works on each rule. It runs the jobs that the backlog needs, allows or holds deletes, and checks from time
// to time that the target still has what was replicated.
#pragma once

#include <string>

#include "catalog/records/key_names.h"
#include "extensions/push_mirror/state/backlog.h"
#include "extensions/push_mirror/transfer/sender.h"

namespace hansa::push_mirror {

// Returns the name of the task whose leader works on the rule.
inline std::string task_of(const std::string& rule) {
  return catalog::key_name::push_mirror + rule;
}

// Works whenever this node leads at the primary site, until the task is cancelled. It must run on the executor of
// Backlog::follow(). The arguments must outlive it.
io::Task<void> work_on_rule(const Rule& rule, Backlog& backlog, Counters& counters);

// Creates the rule's record at a standby, until the task is cancelled. The rule's epoch then begins with the commit of
// the promotion, so that `overwrite` also applies to a push that arrives before the worker has started.
io::Task<void> prepare_for_promotion(const Rule& rule);

// Returns why nothing is sent in `mode`, or empty text.
std::string pause_reason(const catalog::Mode& mode);

}  // namespace hansa::push_mirror
