// Runs the work of admin requests on the first event loop, whichever loop has accepted their connection.
#pragma once

#include <exception>
#include <string>
#include <utility>

#include "base/io/scope.h"
#include "base/result.h"

namespace hansa::api {

// The owner closes both scopes after the listeners have stopped. It cancels `operations`, the scope of long operations
// (progress.h), before it stops them, because a listener waits for its running requests.
struct FirstLoop {
  explicit FirstLoop(io::Executor& executor) : handlers(executor), operations(executor) {}
  io::TaskScope handlers;
  io::TaskScope operations;
};

// Starts `task` in `scope` and returns a function that cancels it. Both may be called from any thread.
io::Work launch(io::TaskScope& scope, io::Task<void> task);

// Calls `function(argument)` and turns an exception into an error. The HTTP server does the same for its own tasks,
// whereas an exception in a scope would end the process.
template <class Function, class Argument>
auto call_guarded(const Function& function, Argument& argument) -> decltype(function(argument)) {
  try {
    co_return co_await function(argument);
  } catch (const std::exception& exception) {
    co_return make_error(ErrorCode::internal, std::string("the handler threw an exception: ") + exception.what());
  }
}

}  // namespace hansa::api
