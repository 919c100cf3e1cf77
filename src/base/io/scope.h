// TaskScope owns the tasks that an object starts, and ensures that the object outlives them.
//
//   scope.spawn("sweep", sweep_loop());   // Posts the task to the scope's executor.
//   co_await scope.close();               // Cancels all tasks and waits for them.
//
// The destructor asserts that no task is running. An exception that escapes a task terminates the process.
//
// Thread safety: use only on the executor's thread.
#pragma once

#include <list>
#include <string_view>

#include "base/io/executor.h"
#include "base/io/task.h"

namespace hansa::io {

class TaskScope {
 public:
  explicit TaskScope(Executor& executor) : executor_(executor) {}
  // For tasks that help the task of `owner` and end before it. They pass on the ID of its request.
  explicit TaskScope(const TaskContext& owner) : executor_(owner.executor()), request_id_(owner.request_id()) {}
  ~TaskScope();
  TaskScope(const TaskScope&) = delete;
  TaskScope& operator=(const TaskScope&) = delete;

  // Starts `task`. `name` is stored for debugging and must be a string literal. A task spawned after cancel() or
  // close() still starts, but is already cancelled.
  void spawn(std::string_view name, Task<void> task);

  // Cancels all tasks without waiting for them. Idempotent.
  void cancel();

  // Cancels all tasks and waits for them to end. Call it once.
  Task<void> close();

  // Waits for all tasks to end. If the caller is cancelled, cancels the tasks and keeps waiting.
  Task<void> join();

  std::size_t running() const { return entries_.size(); }
  Executor& executor() const { return executor_; }

 private:
  struct Entry {
    std::string_view name;
    TaskContext context;
    Entry(std::string_view n, Executor& e) : name(n), context(e) {}
  };
  static RootTask run(TaskScope& scope, std::list<Entry>::iterator entry, Task<void> task);
  void finished(std::list<Entry>::iterator entry);

  Executor& executor_;
  const std::string_view request_id_;
  std::list<Entry> entries_;
  std::list<Work> when_empty_;
  bool cancelled_ = false;
};

}  // namespace hansa::io
