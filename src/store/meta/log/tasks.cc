#include "store/meta/log/tasks.h"

namespace hansa::meta::log {
namespace {

io::Task<void> keep_first_error(io::Task<Result<void>> task, Result<void>& first) {
  Result<void> result = co_await std::move(task);
  if (first) first = std::move(result);
}

}  // namespace

void Wakeup::notify() {
  const MutexLock guard(mutex_);
  notified_ = true;
  if (waiter_) waiter_->complete(true);
}

io::Task<void> Wakeup::wait(io::Duration limit) {
  io::TaskContext& context = co_await io::current_context();
  io::TimerId timer = 0;
  auto woken = io::wait_for<bool>([&](io::Completion<bool> done) -> io::Work {
    timer = context.executor().start_timer(std::max(limit, io::Duration::zero()), [done] { done.complete(false); });
    const MutexLock guard(mutex_);
    waiter_ = done;
    if (notified_) done.complete(true);
    return [done] { done.complete(false); };
  });
  co_await woken;
  context.executor().cancel_timer(timer);
  const MutexLock guard(mutex_);
  notified_ = false;
  waiter_.reset();
}

io::Task<Result<void>> run_all(std::vector<io::Task<Result<void>>> tasks) {
  if (tasks.size() == 1) co_return co_await std::move(tasks.front());
  io::TaskContext& context = co_await io::current_context();
  io::TaskScope scope(context.executor());
  Result<void> first;
  for (auto& task : tasks) scope.spawn("commit log request", keep_first_error(std::move(task), first));
  co_await scope.join();
  co_return first;
}

}  // namespace hansa::meta::log
