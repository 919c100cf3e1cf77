// Adapters from callbacks to tasks, and the basic waits built on them.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/io/executor.h"
#include "base/io/task.h"
#include "base/result.h"

namespace hansa::io {

template <class T>
class CallbackWait;

// A copyable, one-shot handle that resumes a suspended task. complete() may be called from any thread, and only the
// first call has an effect. The task resumes on its own executor, never inside complete().
template <class T>
class Completion {
 public:
  void complete(T value) const {
    auto state = state_;
    if (state->done.exchange(true)) return;
    state->result.set(std::move(value));
    Executor& executor = *state->executor;
    executor.post([state = std::move(state)] { state->resume(); });
  }
  bool is_done() const { return state_->done; }

 private:
  friend class CallbackWait<T>;
  struct State final : Waiting {
    Executor* executor = nullptr;
    TaskContext* context = nullptr;
    std::coroutine_handle<> handle;
    std::atomic<bool> done = false;
    detail::Slot<T> result;
    Work on_cancel;

    void cancel_wait() override {
      if (on_cancel) std::exchange(on_cancel, nullptr)();
    }
    void resume() {
      context->end_wait();
      on_cancel = nullptr;
      io::resume(handle);
    }
  };
  explicit Completion(std::shared_ptr<State> state) : state_(std::move(state)) {}
  std::shared_ptr<State> state_;
};

// The awaitable that wait_for() returns.
template <class T>
class CallbackWait {
 public:
  using Start = std::move_only_function<Work(Completion<T>)>;
  explicit CallbackWait(Start start) : start_(std::move(start)) {}

  bool await_ready() const noexcept { return false; }
  template <class P>
  void await_suspend(std::coroutine_handle<P> self) {
    TaskContext& context = *self.promise().context;
    state_ = std::make_shared<typename Completion<T>::State>();
    state_->executor = &context.executor();
    state_->context = &context;
    state_->handle = self;
    context.begin_wait(*state_);
    // start() may complete at once from another thread, but the resumption is posted to this one.
    state_->on_cancel = start_(Completion<T>(state_));
    if (context.cancelled()) state_->cancel_wait();
  }
  T await_resume() { return std::move(state_->result.value); }

 private:
  Start start_;
  std::shared_ptr<typename Completion<T>::State> state_;
};

// Calls `start(completion)` and suspends until the completion is completed. `start` may return a callback that is run
// on cancellation and must lead to complete(). If it returns null, the wait cannot be cancelled and must be bounded.
template <class T, class Start>
CallbackWait<T> wait_for(Start start) {
  return CallbackWait<T>(typename CallbackWait<T>::Start(std::move(start)));
}

namespace detail {
// Calls `run(state)` on a thread of `pool`. It is not a template, because blocking() has hundreds of instances.
Task<void> run_blocking(Pool pool, void (*run)(void*), void* state);
}  // namespace detail

// Runs `function` on a thread of `pool` and returns its result. Waits for it even if the task is cancelled.
template <class F>
auto blocking(Pool pool, F function) -> Task<decltype(function())> {
  using R = decltype(function());
  if constexpr (std::is_void_v<R>) {
    co_await detail::run_blocking(pool, [](void* state) { (*static_cast<F*>(state))(); }, &function);
  } else {
    detail::Slot<R> result;
    auto fill = [&] { result.set(function()); };
    co_await detail::run_blocking(pool, [](void* state) { (*static_cast<decltype(fill)*>(state))(); }, &fill);
    co_return std::move(result.value);
  }
}

// Runs `step`, which returns Result<bool>, on `pool` until it returns true. Other work can use the thread between
// steps. Fails with ErrorCode::cancelled before the next step if the task is cancelled.
template <class Step>
Task<Result<void>> until_done(Pool pool, Step step) {
  TaskContext& context = co_await current_context();
  while (!context.cancelled()) {
    auto one = [&step] { return step(); };
    HANSA_CO_TRY(const bool done, co_await blocking(pool, std::move(one)));
    if (done) co_return {};
  }
  co_return make_error(ErrorCode::cancelled, "cancelled during blocking work");
}

// Like blocking(), but a cancelled task returns ErrorCode::cancelled without waiting. `function` may then still be
// running, so it must own everything that it uses. It must return a Result, which is discarded after cancellation.
template <class F>
auto abandonable(Pool pool, F function) -> Task<std::invoke_result_t<F&>> {
  using R = std::invoke_result_t<F&>;
  TaskContext& context = co_await current_context();
  auto wait = wait_for<R>([&](Completion<R> completion) -> Work {
    context.executor().run_blocking(
        pool, [function = std::move(function), completion]() mutable { completion.complete(function()); });
    return [completion] { completion.complete(make_error(ErrorCode::cancelled, "cancelled during blocking work")); };
  });
  co_return co_await wait;
}

// Suspends for `duration`. Fails with ErrorCode::cancelled if the task is cancelled.
Task<Result<void>> sleep_for(Duration duration);
// Lets other work on the executor run.
Task<void> yield();

// Runs `task` so that a cancellation of the caller does not reach it. The task must therefore limit its own time.
template <class T>
Task<T> uncancelled(Task<T> task) {
  const TaskContext& outer = co_await current_context();
  TaskContext own(outer.executor());
  own.continue_request_of(outer);
  co_return co_await std::move(task).in(own);
}

// Runs `task` and cancels it after `limit`. Always waits for the task to end. Returns its result, except that a
// cancellation caused by the deadline becomes ErrorCode::timeout.
template <class T>
Task<Result<T>> with_deadline(Duration limit, Task<Result<T>> task) {
  TaskContext& outer = co_await current_context();
  TaskContext inner(outer.executor(), &outer);
  bool expired = false;
  const TimerId timer = outer.executor().start_timer(limit, [&inner, &expired] {
    expired = true;
    inner.cancel();
  });
  auto result = co_await std::move(task).in(inner);
  outer.executor().cancel_timer(timer);
  if (expired && !result && result.error().code == ErrorCode::cancelled) {
    co_return make_error(ErrorCode::timeout, "the deadline passed");
  }
  co_return result;
}

}  // namespace hansa::io
