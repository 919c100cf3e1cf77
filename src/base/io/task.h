// Task<T> is the project's coroutine type. A task is lazy. It starts when it is awaited, runs on the awaiter's
// executor, and resumes the awaiter without growing the stack. It is awaited exactly once and always runs to
// completion, because cancellation is cooperative (see TaskContext). Start a tree of tasks with TaskScope::spawn
// (base/io/scope.h). Tasks cannot be detached.
//
//   io::Task<Result<BlobInfo>> stat(oci::Digest digest);
//   HANSA_CO_TRY(auto info, co_await store.stat(digest));
//
// Rules for coroutines:
// - Take parameters by value. References are safe only if the caller awaits the task immediately.
// - Do not hold a lock or an iterator across a co_await.
// - Assume that shared state has changed after every co_await.
// - Do not use &&, || or ?: in an expression with co_await. GCC evaluates skipped operands (tools/check_awaits.py).
// - Store a coroutine lambda in a variable before calling it, so that its captures outlive the coroutine.
#pragma once

#include <coroutine>
#include <exception>
#include <optional>
#include <utility>
#include <variant>

#include "base/io/context.h"

namespace hansa::io {

template <class T>
class Task;

namespace detail {

// The coroutine to which the one that is suspending hands over. Returning it from await_suspend() would grow the stack
// wherever the compiler makes no tail call, as GCC does not without optimisation.
inline constinit thread_local std::coroutine_handle<> successor;

}  // namespace detail

// Runs a suspended task, and the tasks that it starts or returns to, until one waits. Nothing else may resume a task.
inline void resume(std::coroutine_handle<> handle) {
  while (handle) {
    handle();
    handle = std::exchange(detail::successor, {});
  }
}

namespace detail {

struct PromiseBase {
  TaskContext* context = nullptr;
  std::coroutine_handle<> continuation;
  std::exception_ptr exception;

  struct Final {
    std::coroutine_handle<> continuation;
    bool await_ready() const noexcept { return false; }
    void await_suspend(std::coroutine_handle<>) const noexcept { successor = continuation; }
    void await_resume() const noexcept {}
  };
  std::suspend_always initial_suspend() const noexcept { return {}; }
  Final final_suspend() const noexcept { return {continuation}; }
  void unhandled_exception() noexcept;
  void check() const {
    if (exception) rethrow();
  }
  [[noreturn]] void rethrow() const;
};

// Space for a value that is set at most once. It takes much less time to instantiate than std::optional.
template <class T>
struct Slot {
  union {
    T value;
  };
  bool is_set = false;

  Slot() {}
  Slot(const Slot&) = delete;
  ~Slot() {
    if (is_set) value.~T();
  }
  template <class U>
  void set(U&& source) {
    ::new (static_cast<void*>(&value)) T(static_cast<T>(std::forward<U>(source)));
    is_set = true;
  }
};

template <class T>
struct Promise : PromiseBase {
  Slot<T> result;

  Promise() = default;  // Otherwise the coroutine's arguments would initialise the members.
  Task<T> get_return_object() { return {std::coroutine_handle<Promise>::from_promise(*this), *this}; }
  template <class U = T>  // The default allows `co_return {};`.
  void return_value(U&& value) {
    result.set(std::forward<U>(value));
  }
};

template <>
struct Promise<void> : PromiseBase {
  Task<void> get_return_object();
  void return_void() const noexcept {}
};

// The parts of a task and of its awaiter that do not depend on the type of the result. They are compiled only once.
struct AwaiterBase {
  std::coroutine_handle<> handle;
  PromiseBase* promise;
  TaskContext* context;  // Null means the context of the awaiting task.

  bool await_ready() const noexcept { return false; }
  template <class P>
  void await_suspend(std::coroutine_handle<P> parent) noexcept {
    promise->context = context != nullptr ? context : parent.promise().context;
    promise->continuation = parent;
    successor = handle;
  }
};

class TaskBase {
 public:
  TaskBase() = default;
  TaskBase(std::coroutine_handle<> handle, PromiseBase& promise) : handle_(handle), promise_(&promise) {}
  TaskBase(TaskBase&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)), promise_(other.promise_) {}
  TaskBase& operator=(TaskBase&& other) noexcept;
  ~TaskBase();

 protected:
  std::coroutine_handle<> handle_;
  PromiseBase* promise_ = nullptr;
};

}  // namespace detail

template <class T>
class [[nodiscard]] Task : detail::TaskBase {
 public:
  using promise_type = detail::Promise<T>;
  struct Awaiter : detail::AwaiterBase {
    T await_resume() {
      promise->check();
      if constexpr (!std::is_void_v<T>) return std::move(static_cast<promise_type*>(promise)->result.value);
    }
  };

  Task() = default;
  Task(std::coroutine_handle<> handle, detail::PromiseBase& promise) : TaskBase(handle, promise) {}

  // Awaits the task in `context` instead of the awaiter's context. Used to implement deadlines.
  Awaiter in(TaskContext& context) && { return {{handle_, promise_, &context}}; }

  Awaiter operator co_await() && { return {{handle_, promise_, nullptr}}; }
};

inline Task<void> detail::Promise<void>::get_return_object() {
  return {std::coroutine_handle<Promise>::from_promise(*this), *this};
}

// `co_await current_context()` returns the context of the calling task without suspending.
struct current_context {
  TaskContext* context = nullptr;
  bool await_ready() const noexcept { return false; }
  template <class P>
  bool await_suspend(std::coroutine_handle<P> self) noexcept {
    context = self.promise().context;
    return false;
  }
  TaskContext& await_resume() const noexcept { return *context; }
};

// The root coroutine of a task tree. Its frame is destroyed when it completes.
struct RootTask {
  struct promise_type {
    TaskContext* context = nullptr;
    RootTask get_return_object() { return {std::coroutine_handle<promise_type>::from_promise(*this)}; }
    std::suspend_always initial_suspend() const noexcept { return {}; }
    std::suspend_never final_suspend() const noexcept { return {}; }
    void return_void() const noexcept {}
    // Operational errors are returned as values. An exception is a bug, and continuing could damage data.
    void unhandled_exception() const noexcept { std::terminate(); }
  };
  std::coroutine_handle<promise_type> handle;
};

}  // namespace hansa::io
