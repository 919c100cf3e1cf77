// The signals that a server reads on its main thread.
//
// Thread safety: call these functions on the main thread.
#pragma once

#include <signal.h>

namespace hansa::server {

sigset_t handled_signals();  // SIGINT, SIGTERM and SIGHUP.
// Blocks SIGINT, SIGTERM and SIGHUP in this thread and in all threads that it starts later, and ignores SIGPIPE.
void block_signals();
// Returns whether SIGINT or SIGTERM is pending. The signal stays pending.
bool stop_signal_pending();

}  // namespace hansa::server
