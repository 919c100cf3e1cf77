// Helpers with which the main thread waits for work on an event loop and for signals. They must not be called on an
// event loop.
#pragma once

#include <signal.h>

#include <optional>
#include <utility>

#include "base/io/asio/event_loops.h"
#include "base/io/scope.h"

namespace hansa::server {

// Runs `task` on `executor` and returns its result. If `stop` is given, the task is cancelled once that returns true.
template <class T>
T wait_for_result(io::Executor& executor, io::Task<T> task, const std::function<bool()>& stop = nullptr) {
  std::optional<T> result;
  const auto into = [](io::Task<T> work, std::optional<T>* out) -> io::Task<void> {
    out->emplace(co_await std::move(work));
  };
  if (stop) {
    io::asio::run_until_stopped(executor, into(std::move(task), &result), stop);
  } else {
    io::asio::run_and_wait(executor, into(std::move(task), &result));
  }
  return *std::move(result);
}

inline void call_and_wait(io::Executor& executor, const std::function<void()>& function) {
  const auto call = [](const std::function<void()>* called) -> io::Task<void> { co_return (*called)(); };
  io::asio::run_and_wait(executor, call(&function));
}

// Closes `scope` and waits until its tasks have ended.
inline void close_and_wait(io::Executor& executor, io::TaskScope& scope) {
  const auto close = [](io::TaskScope* closing) -> io::Task<void> { co_await closing->close(); };
  io::asio::run_and_wait(executor, close(&scope));
}

// The signals that a server reads on its main thread.
//
// Thread safety: call these functions on the main thread.
sigset_t handled_signals();  // SIGINT, SIGTERM and SIGHUP.
// Blocks SIGINT, SIGTERM and SIGHUP in this thread and in all threads that it starts later, and ignores SIGPIPE.
void block_signals();
// Returns whether SIGINT or SIGTERM is pending. The signal stays pending.
bool stop_signal_pending();

}  // namespace hansa::server
