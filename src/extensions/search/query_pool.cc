#include "extensions/search/query_pool.h"

#include <utility>

namespace hansa::search {

QueryPool::QueryPool(io::Clock& clock, bool own_threads, std::function<void()> on_thread)
    : clock_(clock), on_thread_(own_threads ? std::move(on_thread) : nullptr) {
  for (Worker& worker : workers_) worker.thread = std::make_unique<meta::FeedThread>(own_threads);
}

// There are as many permits as workers, so one is free. Another caller may take it first, but then leaves another one.
QueryPool::Worker& QueryPool::claim_worker() {
  for (std::size_t i = 0;; ++i) {
    Worker& worker = workers_[i % workers_.size()];
    if (!worker.busy.exchange(true)) return worker;
  }
}

io::Task<Result<io::Semaphore::Permit>> QueryPool::take(io::Semaphore& semaphore) {
  auto permit = co_await semaphore.take(max_queue_time);
  if (!permit && permit.error().code == ErrorCode::too_many) ++limited_;
  co_return std::move(permit);
}

io::Task<Result<io::Semaphore::Permit>> QueryPool::take_turn() {
  return take(turns_);
}

io::Task<Result<void>> QueryPool::run(std::function<void()> work) {
  HANSA_CO_TRY(const auto permit, co_await take(permits_));
  Worker& worker = claim_worker();
  auto on_worker = [&] {
    if (!std::exchange(worker.used, true) && on_thread_) on_thread_();
    work();
    return true;
  };
  co_await worker.thread->run(std::move(on_worker));
  worker.busy = false;
  co_return {};
}

io::Task<Result<void>> QueryPool::run_query(std::function<Result<void>()> query) {
  ++queries_;
  Result<void> result;
  std::function<void()> timed = [&] {
    const io::MonotonicTime began = clock_.monotonic();
    result = query();
    time_ += (clock_.monotonic() - began).count();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await run(std::move(timed)));
  if (!result && (result.error().code == ErrorCode::timeout || result.error().code == ErrorCode::too_large)) ++limited_;
  co_return result;
}

void QueryPool::add_statistics(Statistics& statistics) const {
  statistics.queries = queries_;
  statistics.limited_queries = limited_;
  statistics.query_time = io::Duration(time_.load());
}

}  // namespace hansa::search
