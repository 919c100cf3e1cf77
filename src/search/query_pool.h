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

#include "io/clock.h"
#include "io/semaphore.h"
#include "meta/replica/feed_thread.h"
#include "search/service.h"

namespace hansa::search {

inline constexpr std::size_t max_concurrent_queries = 2;
inline constexpr io::Duration max_queue_time = std::chrono::seconds(10);

class QueryPool {
 public:
  QueryPool(io::Clock& clock, bool own_threads);

  // Returns the result of `query`. Fails with ErrorCode::too_many if no thread is free within max_queue_time.
  io::Task<Result<void>> run(std::function<Result<void>()> query);
  void add_statistics(Statistics& statistics) const;

 private:
  struct Worker {
    std::unique_ptr<meta::FeedThread> thread;
    std::atomic<bool> busy = false;
  };
  Worker& claim_worker();  // REQUIRES: the caller has a permit.

  io::Clock& clock_;
  io::Semaphore permits_{"search queries", max_concurrent_queries};
  std::array<Worker, max_concurrent_queries> workers_;
  std::atomic<std::uint64_t> queries_ = 0;
  std::atomic<std::uint64_t> limited_ = 0;
  std::atomic<io::Duration::rep> time_ = 0;
};

}  // namespace hansa::search
