#include "catalog/jobs/parallel.h"

#include <algorithm>
#include <utility>

#include "base/io/scope.h"

namespace hansa::jobs {
namespace {

struct Steps {
  Step step;
  std::size_t count = 0;
  std::size_t next = 0;
  Result<void> result = {};
};

io::Task<void> run_steps(Steps& steps) {
  const io::TaskContext& context = co_await io::current_context();
  while (steps.result && steps.next < steps.count) {
    Result<void> done = make_error(ErrorCode::cancelled, "the job was cancelled");
    if (!context.cancelled()) done = co_await steps.step(steps.next++);
    if (steps.result) steps.result = std::move(done);
  }
}

}  // namespace

io::Task<Result<void>> run_parallel(std::size_t count, std::size_t width, Step step) {
  io::TaskContext& context = co_await io::current_context();
  Steps steps{.step = std::move(step), .count = count};
  io::TaskScope workers(context.executor());
  for (std::size_t i = 0; i < std::min(count, width); ++i) workers.spawn("job step", run_steps(steps));
  co_await workers.join();
  co_return std::move(steps.result);
}

}  // namespace hansa::jobs
