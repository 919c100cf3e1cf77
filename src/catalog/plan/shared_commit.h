// SharedCommit combines the plans of operations that meet at a record into one commit (ADR 46). The result equals that
// of committing them one by one. For example, two pushes move a tag from A to B and from B to C. The commit compares
// the tag's revision at A, and writes both manifests, both history entries, both events and the tag with C.
//
// All plans must come from one snapshot. It performs no I/O besides reading that snapshot.
//
// Thread safety: as for Snapshot.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/plan/plan.h"

namespace hansa::catalog {

// Returns the keys that `commit` both compares and writes. Of two commits with such a key, only one can succeed.
std::vector<std::string> contested_keys(const meta::Commit& commit);

// Returns `id` with `position`, which must be below 256, in its last two digits. Events of one revision are delivered
// in the order of their operation ids.
std::string operation_at(std::string id, std::size_t position);

// Returns true if an operation of the commit with the id `operation` has written the record `value`. The first one may
// leave no trace, for example if a later one pushes the same manifest to the same tag.
bool written_in_commit(std::string_view value, std::string_view operation);

class SharedCommit {
 public:
  // `view` shows the added plans from now on (query/pending_writes.h), and must outlive this object.
  explicit SharedCommit(Snapshot& view) : view_(view) {}

  // Adds the plan, whose history entry is `entry`. Returns false and changes nothing if the plan must wait for a later
  // commit: it depends on a write that its planner could not see, or the commit would be too large. After an error of
  // the view, the object must be discarded.
  Result<bool> add(const Plan& plan, const std::optional<ActivityRecord>& entry);
  // Returns the id for the next plan. Links have no event and share their id, so equal records have equal bytes.
  // REQUIRES: a plan has been added.
  std::string next_operation() const { return operation_at(commit_.operation, view_.pending().pushes); }
  const meta::Commit& commit() const { return commit_; }

 private:
  Result<void> show(const Plan& plan, const std::optional<ActivityRecord>& entry);

  Snapshot& view_;
  meta::Commit commit_;
};

}  // namespace hansa::catalog
