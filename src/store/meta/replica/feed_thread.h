// The thread on which a replicated store writes its view.
//
// Thread safety: run() may be awaited on any executor.
#pragma once

#include <deque>
#include <thread>
#include <type_traits>
#include <utility>

#include "base/io/wait.h"
#include "base/mutex.h"

namespace hansa::meta {

// Runs writes to the view in order on a dedicated thread, so that other work cannot delay them (T10). If `own` is
// false, it uses Pool::metadata instead.
class FeedThread {
 public:
  explicit FeedThread(bool own);
  ~FeedThread();
  template <class F>
  auto run(F work) -> io::Task<std::invoke_result_t<F&>> {
    using R = std::invoke_result_t<F&>;
    if (!own_) co_return co_await io::blocking(io::Pool::metadata, std::move(work));
    auto wait = io::wait_for<R>([&](io::Completion<R> done) -> io::Work {
      post([&work, done] { done.complete(work()); });
      return nullptr;
    });
    co_return co_await wait;
  }

 private:
  void post(io::Work work);
  void serve();
  const bool own_;
  Mutex mutex_;
  ConditionVariable wake_;
  std::deque<io::Work> queue_ HANSA_GUARDED_BY(mutex_);
  bool closing_ HANSA_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace hansa::meta
