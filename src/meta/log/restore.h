// Makes a commit log usable again after it was lost, damaged or went back. See docs/design/commit-log.md.
//
// Thread safety: await these functions on `ports.executor`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "meta/log/store.h"

namespace hansa::meta::log {

struct RestoreReport {
  std::string checkpoint;      // The name of the checkpoint that was used.
  std::uint64_t replayed = 0;  // The number of entries after it that were recovered.
  std::uint64_t keys = 0;
  Revision revision = 0;
};

// Returns the names of the complete checkpoints, newest first. `prefix` is StoreOptions::prefix.
io::Task<Result<std::vector<std::string>>> list_checkpoints(object_store::ObjectStore& bucket, std::string prefix);

// Continues the log from the named checkpoint, or from the newest if `checkpoint` is empty, and from the entries that
// still follow it without a gap. Of `options` it uses the cluster id, the prefix, the timings and the view's path,
// beside which it keeps a temporary database. The view itself is not touched, but its directory must exist.
//
// The newest is not one that a failed restore has left, if there is another.
//
// Stop all nodes first. A node that still runs stops when it notices the restore, and a node that starts with an old
// view replaces it. All leases end. The alarm "rewound" is raised, so that no content is deleted until the operator
// clears it. Objects that were deleted after the restored state are missing although records name them, so the
// operator should run a scrub. An interrupted restore can be run again.
//
// Fails with ErrorCode::not_found if there is no such checkpoint, and with corrupt if it is damaged.
io::Task<Result<RestoreReport>> restore(StorePorts ports, StoreOptions options, std::string checkpoint);

}  // namespace hansa::meta::log
