#include "search/query_pool.h"

#include <utility>

namespace hansa::search {

QueryPool::QueryPool(io::Clock& clock, bool own_threads) : clock_(clock) {
  for (Worker& worker : workers_) worker.thread = std::make_unique<meta::FeedThread>(own_threads);
}

// There are as many permits as workers, so one is free. Another caller may take it first, but then leaves another one.
QueryPool::Worker& QueryPool::claim_worker() {
  for (std::size_t i = 0;; ++i) {
    Worker& worker = workers_[i % workers_.size()];
    if (!worker.busy.exchange(true)) return worker;
  }
}

io::Task<Result<void>> QueryPool::run(std::function<Result<void>()> query) {
  ++queries_;
  const auto permit = co_await permits_.take(max_queue_time);
  if (!permit) {
    if (permit.error().code == ErrorCode::too_many) ++limited_;
    co_return permit.error();
  }
  Worker& worker = claim_worker();
  const io::MonotonicTime began = clock_.monotonic();
  auto result = co_await worker.thread->run(std::move(query));
  worker.busy = false;
  time_ += (clock_.monotonic() - began).count();
  if (!result && (result.error().code == ErrorCode::timeout || result.error().code == ErrorCode::too_large)) ++limited_;
  co_return result;
}

void QueryPool::add_statistics(Statistics& statistics) const {
  statistics.queries = queries_;
  statistics.limited_queries = limited_;
  statistics.query_time = io::Duration(time_.load());
}

}  // namespace hansa::search
