// QueryPool runs queries on a few threads of their own, so that they delay neither an event loop nor a push.
//
// Thread safety: all methods may be called from any executor.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "base/io/clock.h"
#include "base/io/semaphore.h"
#include "extensions/search/service.h"
#include "store/meta/replica/feed_thread.h"

namespace hansa::search {

inline constexpr std::size_t max_concurrent_queries = 2;
inline constexpr io::Duration max_queue_time = std::chrono::seconds(10);

class QueryPool {
 public:
  // `on_thread` is Options::on_query_thread.
  QueryPool(io::Clock& clock, bool own_threads, std::function<void()> on_thread);

  // These three fail with ErrorCode::too_many after they have waited for max_queue_time.
  io::Task<Result<io::Semaphore::Permit>> take_turn();  // See Search::take_turn().
  io::Task<Result<void>> run(std::function<void()> work);
  // Returns the result of `query`, and counts it in the statistics.
  io::Task<Result<void>> run_query(std::function<Result<void>()> query);

  void add_statistics(Statistics& statistics) const;

 private:
  struct Worker {
    std::unique_ptr<meta::FeedThread> thread;
    std::atomic<bool> busy = false;
    bool used = false;
  };
  io::Task<Result<io::Semaphore::Permit>> take(io::Semaphore& semaphore);
  Worker& claim_worker();  // REQUIRES: the caller has a permit.

  io::Clock& clock_;
  const std::function<void()> on_thread_;
  io::Semaphore turns_{"search requests", max_concurrent_queries};
  io::Semaphore permits_{"search queries", max_concurrent_queries};
  std::array<Worker, max_concurrent_queries> workers_;
  std::atomic<std::uint64_t> queries_ = 0;
  std::atomic<std::uint64_t> limited_ = 0;
  std::atomic<io::Duration::rep> time_ = 0;
};

}  // namespace hansa::search
