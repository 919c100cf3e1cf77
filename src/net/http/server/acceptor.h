// Accepts connections on one event loop.
#pragma once

#include "net/http/server/loop_state.h"

namespace hansa::http {

// Takes ownership of the listening socket `descriptor` and accepts connections until cancelled, then accepts one last
// batch. Each connection is assigned to the loop with the fewest connections.
io::Task<void> accept_loop(LoopState& loop, int descriptor);

}  // namespace hansa::http
