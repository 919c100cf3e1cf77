// Tools with which the tasks of the store wait for each other. Private to this module.
#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/io/backoff.h"
#include "base/io/scope.h"
#include "base/io/wakeup.h"

namespace hansa::meta::log {

inline Error stopping_error() {
  return make_error(ErrorCode::unavailable, "this node is stopping");
}

// Returns delays that double from `first` up to eight times that value. They have jitter, because an outage of the log
// hits all nodes at once.
inline io::Backoff log_backoff(io::Duration first, io::Random& random) {
  constexpr int max_factor = 8;
  return {first, max_factor * first, &random};
}

// Runs the tasks concurrently, waits for all of them and returns the first error.
io::Task<Result<void>> run_all(std::vector<io::Task<Result<void>>> tasks);

// Returns a cancellation callback for io::wait_for() that ends the wait without ending the work.
template <class T>
io::Work abandon(io::Completion<Result<T>> done) {
  return [done] { done.complete(make_error(ErrorCode::cancelled, "the wait for the commit log was cancelled")); };
}

// The tasks of the store, which all run on its executor.
//
// Thread safety: post() and call() may be used from any executor, the other methods only from the store's.
class StoreTasks {
 public:
  explicit StoreTasks(io::Executor& executor) : scope_(executor) {}
  io::TaskScope& scope() { return scope_; }

  // Runs `work` on the store's executor, unless the store is closed by then.
  void post(io::Work work) {
    scope_.executor().post([open = open_, work = std::move(work)]() mutable {
      if (*open) work();
    });
  }

  // Runs the task that `start` returns on the store's executor. It continues if the caller is cancelled, so `start`
  // must own its arguments.
  template <class T>
  io::Task<Result<T>> call(std::function<io::Task<Result<T>>()> start) {
    auto wait = io::wait_for<Result<T>>([&](io::Completion<Result<T>> done) {
      scope_.executor().post([this, open = open_, start = std::move(start), done] {
        if (*open) return scope_.spawn("call", serve<T>(start, done));
        done.complete(stopping_error());
      });
      return abandon(done);
    });
    co_return co_await wait;
  }

  io::Task<void> close() {
    if (std::exchange(*open_, false)) co_await scope_.close();
  }

 private:
  template <class T>
  static io::Task<void> serve(std::function<io::Task<Result<T>>()> start, io::Completion<Result<T>> done) {
    Result<T> result = co_await start();
    if (!result && result.error().code == ErrorCode::cancelled) result = stopping_error();
    done.complete(std::move(result));
  }

  const std::shared_ptr<bool> open_ = std::make_shared<bool>(true);  // Posted work may outlive this object.
  io::TaskScope scope_;
};

}  // namespace hansa::meta::log
