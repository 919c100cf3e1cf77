// Serves this node's cache to the other nodes. Private to this module. May be called from any executor.
#pragma once

#include "base/io/peer_network.h"
#include "bucket/environment.h"
#include "bucket/fill.h"
#include "store/blob/cache/cache.h"

namespace hansa::bucket {

// Handles cache_find_verb and cache_get_verb. The bytes of a running fill are sent unverified, because the caller
// verifies them. A request never waits for a fill that itself waits for a peer's fill, so there can be no cycle (T9).
// Fails with ErrorCode::not_found if the caller should read from the bucket instead.
io::Task<Result<io::PeerResponse>> serve_peer(Environment& environment, blob::Cache& cache, Fills& fills,
                                              io::PeerRequest request);

}  // namespace hansa::bucket
