#include "base/io/control_loop.h"

#include <memory>
#include <utility>

#include "base/io/wait.h"

namespace hansa::io {
namespace {

// The frame keeps the context alive for as long as the task runs in it.
RootTask run_then_complete(Task<void> task, std::shared_ptr<TaskContext>, Completion<bool> ended) {
  {
    Task<void> body = std::move(task);
    co_await std::move(body);
  }
  ended.complete(true);
}

Task<void> run_on_executor(Executor& executor, Task<void> task) {
  auto end = wait_for<bool>([&](Completion<bool> ended) -> Work {
    const auto context = std::make_shared<TaskContext>(executor);
    const RootTask root = run_then_complete(std::move(task), context, std::move(ended));
    root.handle.promise().context = context.get();
    executor.post([handle = root.handle] { io::resume(handle); });
    return [&executor, context] { executor.post([context] { context->cancel(); }); };
  });
  co_await end;
}

}  // namespace

ControlLoop::ControlLoop(Executor& executor, const std::vector<Executor*>& request_loops) : executor_(executor) {
  for (Executor* loop : request_loops) watched_.emplace_back(*loop);
  executor_.post([this] { check(); });
}

void ControlLoop::check() {
  bool is_stuck = false;
  for (Watched& watched : watched_) {
    const int missed = watched.missed_checks++;
    if (missed == 0) watched.loop.post([&watched] { watched.missed_checks = 0; });
    is_stuck = is_stuck || missed >= checks_until_stuck;
  }
  is_stuck_ = is_stuck;
  executor_.start_timer(loop_check_interval, [this] { check(); });
}

Task<void> run_on(const ControlLoop* control, Task<void> task) {
  return control == nullptr ? std::move(task) : run_on_executor(control->executor(), std::move(task));
}

}  // namespace hansa::io
