#include "store/meta/log/tasks.h"

namespace hansa::meta::log {
namespace {

io::Task<void> keep_first_error(io::Task<Result<void>> task, Result<void>& first) {
  Result<void> result = co_await std::move(task);
  if (first) first = std::move(result);
}

}  // namespace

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
