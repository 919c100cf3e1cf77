// The fields of a liveness record that only the health model reads. No planner depends on them, so the catalog keeps
// them in RecordBase::extra without interpreting them.
#pragma once

#include <string>

#include "catalog/query/snapshot.h"

namespace hansa::cluster {

struct AliveHints {
  bool scanning = false;       // The node has not found all missing blobs yet, so their number is a lower bound.
  bool reaches_peers = false;  // Another member responds to the node's heartbeats.
};

void set_hints(catalog::AliveRecord& record, AliveHints hints);
// Returns the defaults if member `id` has no liveness record.
Result<AliveHints> read_hints(catalog::Snapshot& view, const std::string& id);

}  // namespace hansa::cluster
