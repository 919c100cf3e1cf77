// Makes a commit log usable again after it was lost, damaged or went back. See docs/design/commit-log.md.
//
// Thread safety: await these functions on `ports.executor`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "store/meta/log/store.h"

namespace hansa::meta::log {

struct RestoreRequest {
  std::string checkpoint = {};  // The name of a checkpoint or a saved view. Empty selects the newest state.
  bool discard_newer = false;   // Permits the loss of acknowledged commits.
  // Copies of the views of stopped nodes, which the restore may change. It saves those that are newer than the
  // checkpoints in the bucket, and passes over those that are damaged or of another cluster.
  std::vector<std::string> view_files = {};
};

struct RestoreReport {
  std::string checkpoint;      // The name of the checkpoint that was used.
  std::uint64_t replayed = 0;  // The number of entries after it that were recovered.
  std::uint64_t keys = 0;
  Revision revision = 0;
  std::string discarded;  // What was lost with the permission of `discard_newer`, or empty.
};

// Returns the names of the complete checkpoints and saved views, newest first. `prefix` is StoreOptions::prefix.
io::Task<Result<std::vector<std::string>>> list_checkpoints(object_store::ObjectStore& bucket, std::string prefix);

// Continues the log from a checkpoint or a saved view, and from the entries that still follow it without a gap. Of
// `options` it uses the cluster id, the prefix, the timings and the view's path, beside which it keeps temporary
// databases. The view itself is not touched, but its directory must exist.
//
// The newest state is the one that reaches the highest entry. It is not one that a failed restore has left, if there is
// another.
//
// Stop all nodes first. A node that still runs stops when it notices the restore, and a node that starts with an old
// view replaces it. All leases end. The alarm "rewound" is raised, so that no content is deleted until the operator
// clears it. Objects that were deleted after the restored state are missing although records name them, so the
// operator should run a scrub. An interrupted restore can be run again.
//
// Fails with ErrorCode::not_found if there is no such checkpoint, and with corrupt if it is damaged. Fails with
// precondition, before it changes the log, if it would discard commits without `discard_newer`, or if no name is given
// and the saved views have diverged. The message then says how much would be lost, and what else to do.
io::Task<Result<RestoreReport>> restore(StorePorts ports, StoreOptions options, RestoreRequest request);

}  // namespace hansa::meta::log
