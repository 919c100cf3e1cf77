// TaskLeader elects one node of a cluster to run a background task. The leader holds a lease on the record task/<name>.
// A background job gets its leadership from its runner (runner.h). Use this class for a command, or to claim one item.
//
// A lease can expire unnoticed, so leadership alone does not guarantee exclusion. Every commit of the task must also
// compare the create revision of the record, which hold() returns.
//
// Thread safety: use it from one coroutine at a time. The catalog must outlive it. Destroying it ends the lease.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "catalog/catalog.h"
#include "store/meta/store.h"

namespace hansa::jobs {

class TaskLeader {
 public:
  TaskLeader(catalog::Catalog& catalog, std::string_view name) : catalog_(catalog), key_(catalog::keys::task(name)) {}

  // Returns the leadership, acquiring it if it is free. Returns std::nullopt while another node is the leader.
  io::Task<Result<std::optional<catalog::TaskLeadership>>> hold();
  // Like hold(), but leaves the task to the other members while this node is slow. Use it for work that every member
  // tries periodically, and not for a command.
  io::Task<Result<std::optional<catalog::TaskLeadership>>> hold_unless_slow();
  // Returns true if the local view shows a leader, and this object holds no leadership.
  bool is_taken() const;
  // Gives up the leadership so that another node can acquire it. Must not be called while hold() is running.
  void release();

 private:
  // Returns false if the local view shows that the record of `held_` is gone or was replaced.
  bool view_confirms_hold() const;

  catalog::Catalog& catalog_;
  std::string key_;
  std::unique_ptr<meta::Lease> lease_;
  std::optional<catalog::TaskLeadership> held_;
};

// Gives the other members time to take a task first, if this node is slow. Use it for work that they may be unable to
// do. Fails only with ErrorCode::cancelled.
io::Task<Result<void>> wait_if_slow(catalog::Catalog& catalog);

}  // namespace hansa::jobs
