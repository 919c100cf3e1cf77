// A helper for closing a TaskScope from the main thread.
#pragma once

#include "base/io/asio/event_loops.h"
#include "base/io/scope.h"

namespace hansa::server {

// Closes `scope` on `executor` and blocks until its tasks have ended. Must not be called on an event loop.
inline void close_and_wait(io::Executor& executor, io::TaskScope& scope) {
  const auto close = [](io::TaskScope* closing) -> io::Task<void> { co_await closing->close(); };
  io::asio::run_and_wait(executor, close(&scope));
}

}  // namespace hansa::server
