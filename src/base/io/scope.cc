#include "base/io/scope.h"

#include "base/io/wait.h"

namespace hansa::io {

TaskScope::~TaskScope() {
  HANSA_ASSERT(entries_.empty(), "close() the scope before destroying it");
}

RootTask TaskScope::run(TaskScope& scope, std::list<Entry>::iterator entry, Task<void> task) {
  {
    Task<void> body = std::move(task);
    co_await std::move(body);
  }
  scope.finished(entry);
}

void TaskScope::spawn(std::string_view name, Task<void> task) {
  const auto entry = entries_.emplace(entries_.end(), name, executor_);
  entry->context.set_request_id(request_id_);
  if (cancelled_) entry->context.cancel();
  RootTask root = run(*this, entry, std::move(task));
  root.handle.promise().context = &entry->context;
  executor_.post([handle = root.handle] { io::resume(handle); });
}

void TaskScope::finished(std::list<Entry>::iterator entry) {
  entries_.erase(entry);
  if (!entries_.empty()) return;
  auto waiters = std::move(when_empty_);
  when_empty_.clear();
  for (auto& wake : waiters) wake();
}

void TaskScope::cancel() {
  cancelled_ = true;
  // A cancelled task resumes through post(), so no entry is erased during this loop.
  for (auto& entry : entries_) entry.context.cancel();
}

Task<void> TaskScope::close() {
  cancel();
  co_await join();
}

Task<void> TaskScope::join() {
  while (!entries_.empty()) {
    auto wait = wait_for<bool>([this](Completion<bool> completion) -> Work {
      when_empty_.push_back([completion] { completion.complete(true); });
      return [this] { cancel(); };
    });
    co_await wait;
  }
}

}  // namespace hansa::io
